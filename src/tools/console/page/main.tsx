import "./style.css";
import { render } from "preact";
import { Frame } from "./frame.tsx";

render(<Frame />, document.body.appendChild(document.createElement("div")));
