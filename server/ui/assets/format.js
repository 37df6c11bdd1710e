// Numbers and times as people read them. Clocks have 24 hours, as logs do.

const digits = new Intl.NumberFormat("en", {maximumSignificantDigits: 3});
const whole = new Intl.NumberFormat("en", {maximumFractionDigits: 0});

export const number = (n) => n >= 1000 ? whole.format(n) : digits.format(n);

const compact = new Intl.NumberFormat("en", {notation: "compact"});

// perSecond is a rate. The short form is for a scale.
export const perSecond = (n, short) => `${n > 0 && n < 1 ? "< 1" : short ? compact.format(n) : number(n)}/s`;

export function bytes(n) {
  let unit = 0;
  for (; n >= 1000 && unit < 5; unit++) {
    n /= 1000;
  }
  return `${digits.format(n)} ${["B", "kB", "MB", "GB", "TB", "PB"][unit]}`;
}

export const milliseconds = (ms) => ms >= 1000 ? `${digits.format(ms / 1000)} s` : `${digits.format(ms)} ms`;

const steps = [[60, "s"], [60, "min"], [24, "h"], [365, "day"], [Infinity, "year"]];

// span is a duration in its largest unit.
export function span(ms) {
  let n = Math.max(0, Math.floor(ms / 1000));
  for (const [size, unit] of steps) {
    if (n < size) {
      return unit.length > 3 || unit === "day" ? `${n} ${unit}${n === 1 ? "" : "s"}` : `${n} ${unit}`;
    }
    n = Math.floor(n / size);
  }
}

const clock = new Intl.DateTimeFormat(undefined, {hour: "2-digit", minute: "2-digit", second: "2-digit", hourCycle: "h23"});
const minute = new Intl.DateTimeFormat(undefined, {hour: "2-digit", minute: "2-digit", hourCycle: "h23"});
const day = new Intl.DateTimeFormat(undefined, {day: "numeric", month: "short"});
const date = new Intl.DateTimeFormat(undefined, {day: "numeric", month: "short", year: "numeric"});

export const atClock = (ms) => clock.format(ms);
export const atMinute = (ms) => minute.format(ms);
export const onDate = (ms) => date.format(ms);

export function moment(ms) {
  const today = new Date().toDateString() === new Date(ms).toDateString();
  return today ? clock.format(ms) : `${day.format(ms)}, ${clock.format(ms)}`;
}
