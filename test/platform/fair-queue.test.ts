import { expect, test } from "vitest";
import { type FairItem, FairQueue } from "../../src/platform/fair-queue.ts";
import { random } from "../server/watch/random.ts";

interface Item extends FairItem<Item> {
  readonly path: string;
}

function add(queue: FairQueue<Item>, path: string, count = 1, cost = 1): Item[] {
  return Array.from({ length: count }, () => {
    const item = { path, cost, flow: undefined, before: undefined, after: undefined };
    queue.push([...path], item);
    return item;
  });
}

function serve(queue: FairQueue<Item>, count: number): Record<string, number> {
  const served: Record<string, number> = {};
  for (let i = 0; i < count; i++) {
    const { path, cost } = queue.shift() as Item;
    served[path] = (served[path] ?? 0) + cost;
  }
  return served;
}

test("paths get the same cost served, whatever the size and number of their items", () => {
  const queue = new FairQueue<Item>();
  add(queue, "a", 1_000, 10);
  add(queue, "b", 200);
  expect(serve(queue, 110)).toEqual({ a: 100, b: 100 });
});

test("a user gains nothing from more connections", () => {
  const queue = new FairQueue<Item>();
  for (const path of ["a1", "a2", "a3", "b1"]) add(queue, path, 100);
  expect(serve(queue, 60)).toEqual({ a1: 10, a2: 10, a3: 10, b1: 30 });
});

test("a path that comes late has no credit, and a cheap item overtakes expensive ones", () => {
  const queue = new FairQueue<Item>();
  add(queue, "a1", 100, 10);
  serve(queue, 50);
  add(queue, "a2", 100, 10);
  expect(serve(queue, 20)).toEqual({ a1: 100, a2: 100 });
  add(queue, "a3");
  expect(serve(queue, 1)).toEqual({ a3: 1 });
});

test("an endless series of new paths does not starve an expensive item", () => {
  const queue = new FairQueue<Item>();
  const [expensive] = add(queue, "a", 1, 100);
  for (let i = 0; i < 101; i++) {
    add(queue, String.fromCharCode(200 + i));
    queue.shift();
  }
  expect(expensive?.flow).toBeUndefined();
});

test("the surplus is the newest item of the greediest path", () => {
  const queue = new FairQueue<Item>();
  add(queue, "a1", 9);
  add(queue, "b1");
  const greedy = add(queue, "b2", 10);
  add(queue, "c1");
  expect(queue.surplus()).toBe(greedy.at(-1));
});

test("through random changes, each item leaves once and in the order of its path", () => {
  const draw = random(1);
  const queue = new FairQueue<Item>();
  let model: Item[] = [];
  for (let step = 0; step < 5_000; step++) {
    const path = `${draw(3)}${draw(2)}${draw(3)}`;
    let gone = model[draw(model.length + 1)];
    if (draw(2) === 0) model.push(...add(queue, path, 1 + draw(3), 1 + draw(50)));
    if (gone !== undefined && draw(3) === 0) queue.remove(gone);
    else {
      gone = queue.shift();
      expect(gone).toBe(model.find((item) => gone === undefined || item.path === gone.path));
    }
    model = model.filter((item) => item !== gone);
    expect([queue.size, queue.cost]).toEqual([model.length, model.reduce((sum, { cost }) => sum + cost, 0)]);
    expect(queue.has([...path])).toBe(model.some((item) => item.path === path));
  }
});
