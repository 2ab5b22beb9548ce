// Signing in with a token.

import { useEffect, useState } from "preact/hooks";
import { Link, Problem } from "../components/basics";
import { Frame } from "../components/frame";
import { login, session } from "../lib/session";
import { go } from "../lib/state";
import { useAction } from "../lib/use-fetch";

/** Where to go afterwards: a place of these pages, never another server. */
function next(): string {
  const wanted = new URLSearchParams(location.search).get("next") ?? "/";
  return /^\/(?![/\\])/.test(wanted) ? wanted : "/";
}

export function LoginPage() {
  const [token, setToken] = useState("");
  const enter = useAction(async () => {
    await login(token.trim());
    go(next());
  });
  useEffect(() => {
    document.title = "Sign in · Perjury";
  }, []);
  const open = session.value?.open === true;
  // With a valid token, the server redirects away from here.
  const dead = new URLSearchParams(location.search).has("token");
  return (
    <Frame crumbs={<span aria-current="page">Sign in</span>}>
      <div class="empty">
        <h1>Sign in</h1>
        {open ? (
          <p>
            This server was started with <code>--no-token</code>: users of its machine need not sign in.{" "}
            <Link href="/">To the list of runs</Link>
          </p>
        ) : (
          <p>
            {dead && "This link has expired, because the server that printed it has stopped. "}
            Open the link that <code>perjury serve</code> printed, or paste a token. Create one with{" "}
            <code>perjury token create NAME --role read</code> (<code>run</code> may also start campaigns,{" "}
            <code>admin</code> may also delete).
          </p>
        )}
        {!open && (
          <form
            class="login"
            onSubmit={(e) => {
              e.preventDefault();
              enter.run();
            }}
          >
            <label>
              Token
              <input
                type="password"
                name="token"
                autocomplete="current-password"
                value={token}
                onInput={(e) => setToken(e.currentTarget.value)}
                required
              />
            </label>
            <button class="button primary" disabled={enter.busy || token.trim() === ""}>
              Sign in
            </button>
          </form>
        )}
        {enter.error && <Problem error={enter.error} />}
      </div>
    </Frame>
  );
}
