import { render } from "preact";
import "uplot/dist/uPlot.min.css";
import "./style.css";
import { takeTokenFromLink } from "./api";
import { App } from "./app";

takeTokenFromLink();
// A link that is pasted into an open tab changes only the fragment.
addEventListener("hashchange", takeTokenFromLink);

const root = document.getElementById("app");
if (root) render(<App />, root);
