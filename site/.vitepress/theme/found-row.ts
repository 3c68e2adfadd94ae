/** Marks the row of a table that the address names. `:target` cannot, because VitePress changes the address by script. */
export function markFoundRow(): void {
  for (const row of document.querySelectorAll("tr[id]")) row.classList.toggle("found", location.hash === `#${row.id}`);
}
