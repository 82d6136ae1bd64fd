import { render } from "preact";
import { restoreSession } from "./api/session";
import { App } from "./app";
import { go } from "./router";
import "./style.css";

void restoreSession().then((next) => {
  if (next) go(next, "replaceState");
  render(<App />, document.getElementById("app") ?? document.body);
});
