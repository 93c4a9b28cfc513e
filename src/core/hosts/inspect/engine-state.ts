const show =
  "systemctl show -p LoadState,ActiveState,UnitFileState,ExecStart,FragmentPath,DropInPaths,EnvironmentFiles docker.service docker.socket 2>/dev/null";

/** A shell word for what systemd tells of docker.service and, after an empty line, of docker.socket. */
export const engineState = `\${belt_units-$(${show})}`;

/** A line that goes before several scripts that use {@link engineState}, so that systemd is asked once: it takes longest to answer. */
export const shareEngineState = `command -v systemctl >/dev/null && belt_units=$(${show} </dev/null)`;
