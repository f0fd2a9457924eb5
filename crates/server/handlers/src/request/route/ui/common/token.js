// The token of `pintle dev`. It may read Secrets, so only open tabs keep it, and a new tab gets it from them.

// A tab that nobody answers goes on without a token.
const TOKEN_WAIT_MS = 500;
const tokenChannel = new BroadcastChannel("token");

// A token in the address is moved out of it, and so out of the history.
function takeToken() {
  const token = new URLSearchParams(location.hash.slice(1)).get("token");
  if (token) {
    sessionStorage.setItem("token", token);
    history.replaceState(null, "", location.pathname);
  }
}

// Resolves when another tab has sent its token, which may be never.
function askForToken() {
  return new Promise((resolve) => {
    tokenChannel.addEventListener("message", ({ data }) => {
      if (data.token && !sessionStorage.getItem("token")) {
        sessionStorage.setItem("token", data.token);
        resolve();
      }
    });
    tokenChannel.postMessage({ isQuestion: true });
  });
}

tokenChannel.addEventListener("message", ({ data }) => {
  const token = sessionStorage.getItem("token");
  if (data.isQuestion && token) {
    tokenChannel.postMessage({ token });
  }
});
