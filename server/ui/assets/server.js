// Talks to the member. A user's token is kept for this tab, and goes along with each request: no other page can have the browser send it.

const place = "quorumkv-token";

export const token = {
  get: () => sessionStorage.getItem(place) ?? "",
  set: (text) => text ? sessionStorage.setItem(place, text) : sessionStorage.removeItem(place),
};

// may says what this member lets the page do.
export const may = {writes: false, scenarios: null};

// Refused is an answer that says no. With login set, a name and a password may help. With elsewhere set too, this port accepts none.
export class Refused extends Error {
  constructor({message, login, elsewhere}) {
    super(message);
    this.login = login;
    this.elsewhere = elsewhere;
  }
}

async function post(path, body, signal) {
  const headers = {"Content-Type": "application/json"};
  if (token.get()) {
    headers.Authorization = token.get();
  }
  const response = await fetch(path, {method: "POST", headers, body: JSON.stringify(body), signal, credentials: "same-origin", cache: "no-store"});
  if (!response.ok) {
    const text = await response.text();
    let why = {message: text.trim() || response.statusText, login: false};
    try {
      why = JSON.parse(text);
    } catch {
      // what is not from the page's own handler is plain text
    }
    throw new Refused(why);
  }
  return response;
}

export const ask = async (path, body) => (await post(path, body)).json();

// A member gives a sign every 2 s.
const patience = 5000;

const renewal = Symbol("renewal");
let stream; // ends the one that is open

// renew ends the stream so that another one takes its place. A new one tells everything at once.
export const renew = () => stream?.abort(renewal);

// follow calls on(event, data) for each event of a stream. It returns after renew, and throws at any other end.
export async function follow(wants, on) {
  const end = stream = new AbortController();
  let silence = setTimeout(() => end.abort(), patience);
  try {
    const reader = (await post("stream", wants, end.signal)).body.pipeThrough(new TextDecoderStream()).getReader();
    for (let text = ""; ;) {
      const {done, value} = await reader.read();
      if (done) {
        throw new Error("the member closed the stream");
      }
      clearTimeout(silence);
      silence = setTimeout(() => end.abort(), patience);
      const events = (text + value).split("\n\n");
      text = events.pop();
      for (const event of events) {
        const [name, data] = event.split("\n", 2).map((line) => line.slice(line.indexOf(": ") + 2));
        if (name === "refused") {
          throw new Refused(JSON.parse(data));
        }
        on(name, JSON.parse(data));
      }
    }
  } catch (error) {
    if (end.signal.reason !== renewal) {
      throw error;
    }
  } finally {
    clearTimeout(silence);
    end.abort();
  }
}
