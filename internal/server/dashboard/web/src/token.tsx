import { useEffect, useRef, useState } from "preact/hooks";
import { hasToken, setToken } from "./api";
import { Problem } from "./parts";

export function TokenForm({ submitted }: { submitted: () => void }) {
  const [text, setText] = useState("");
  const field = useRef<HTMLInputElement>(null);
  useEffect(() => field.current?.focus(), []);
  const submit = (event: Event) => {
    event.preventDefault();
    setToken(text.trim());
    submitted();
  };
  return (
    <form class="card token" onSubmit={submit}>
      <h2>This job needs a token</h2>
      <p class="note">
        Open the link that <code>weir dashboard JOB</code> prints on the job's machine. If the job has a configured token, enter
        the value of <code>WEIR_HTTP_TOKEN</code> or the content of the token file. The browser keeps the token until you close
        this tab.
      </p>
      <label class="field">
        Token
        <input
          ref={field}
          type="password"
          required
          autocomplete="off"
          pattern="[ -~]+"
          value={text}
          onInput={(e) => setText(e.currentTarget.value)}
        />
      </label>
      <Problem error={hasToken() && "The job has rejected the token."} />
      <button type="submit" class="primary">
        Sign in
      </button>
    </form>
  );
}
