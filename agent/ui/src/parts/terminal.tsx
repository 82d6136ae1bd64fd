import { FitAddon } from "@xterm/addon-fit";
import { Terminal as Xterm } from "@xterm/xterm";
import "@xterm/xterm/css/xterm.css";
import { useEffect, useRef } from "preact/hooks";
import { api, inRegion, socketUrl, token } from "../api/http";
import { fromBase64, toBase64 } from "../format";

export interface TerminalProps {
  alloc: string;
  task: string;
  command: string;
  /** A job's id: `command` is then the name of one of the task's actions. */
  actionOf?: string;
}

interface Frame {
  stdout?: { data?: string };
  stderr?: { data?: string };
  exited?: boolean;
  result?: { exit_code?: number };
}

/** Splits at spaces outside quotes. */
const wordsOf = (command: string) =>
  Array.from(command.matchAll(/"([^"]*)"|'([^']*)'|(\S+)/g), (match) => match[1] ?? match[2] ?? match[3]);

function attach(terminal: Xterm, { alloc, task, command, actionOf }: TerminalProps): () => void {
  const path = actionOf
    ? api`/v1/job/${actionOf}/action?allocID=${alloc}&task=${task}&action=${command}&tty=true&ws_handshake=true`
    : api`/v1/client/allocation/${alloc}/exec?task=${task}&tty=true&ws_handshake=true&command=${JSON.stringify(wordsOf(command))}`;
  const socket = new WebSocket(socketUrl(inRegion(path)));
  const early: object[] = [{ version: 1, auth_token: token.value }];
  const send = (frame: object) => {
    if (socket.readyState === WebSocket.CONNECTING) early.push(frame);
    if (socket.readyState === WebSocket.OPEN) socket.send(JSON.stringify(frame));
  };
  const sendSize = () => send({ tty_size: { height: terminal.rows, width: terminal.cols } });
  let ending = "The connection was closed.";
  sendSize();
  socket.onopen = () => early.forEach(send);
  socket.onmessage = (event: MessageEvent<string>) => {
    const frame = JSON.parse(event.data) as Frame;
    terminal.write(fromBase64(frame.stdout?.data ?? frame.stderr?.data ?? ""));
    if (frame.exited) ending = `The command exited with code ${frame.result?.exit_code ?? 0}.`;
  };
  socket.onclose = (event) => terminal.writeln(`\r\n${event.reason || ending}`);
  terminal.onData((text) => send({ stdin: { data: toBase64(text) } }));
  terminal.onResize(sendSize);
  const heartbeat = setInterval(() => send({}), 10_000);
  return () => {
    clearInterval(heartbeat);
    socket.onclose = socket.onmessage = null;
    socket.close();
  };
}

export default function Terminal({ alloc, task, command, actionOf }: TerminalProps) {
  const box = useRef<HTMLDivElement>(null);
  useEffect(() => {
    const element = box.current;
    if (!element) return;
    const terminal = new Xterm({
      fontSize: 13,
      fontFamily: getComputedStyle(element).fontFamily,
      theme: { background: "#101714" },
    });
    const fit = new FitAddon();
    terminal.loadAddon(fit);
    terminal.open(element);
    // The shell takes Tab, so Shift+Tab is the keyboard's way out.
    terminal.attachCustomKeyEventHandler((event) => !(event.key === "Tab" && event.shiftKey));
    fit.fit();
    terminal.focus();
    const detach = attach(terminal, { alloc, task, command, actionOf });
    const observer = new ResizeObserver(() => fit.fit());
    observer.observe(element);
    return () => {
      observer.disconnect();
      detach();
      terminal.dispose();
    };
  }, [alloc, task, command, actionOf]);
  return (
    <div class="text">
      <div class="terminal-box" ref={box} />
    </div>
  );
}
