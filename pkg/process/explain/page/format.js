// This module formats values as text.

export const number = n => (n || 0).toLocaleString('en')
export const keyOf = ({Key}) => Key.Namespace ? Key.Namespace + '/' + Key.Name : Key.Name
export const withoutGroup = resource => resource.split('.')[0]
export const timeOfDay = ms => new Date(ms).toLocaleTimeString()

// duration formats a time.Duration of Go, which counts nanoseconds.
export function duration(ns) {
  return ns < 1e9 ? Math.ceil(ns / 1e6) + ' ms' : number(Math.round(ns / 1e9)) + ' s'
}

// interval formats milliseconds in the unit that suits them, such as "5 min".
export function interval(ms) {
  const seconds = Math.max(1, Math.abs(ms) / 1000)
  if (seconds < 120) return Math.round(seconds) + ' s'
  if (seconds < 2 * 3600) return Math.round(seconds / 60) + ' min'
  if (seconds < 2 * 86400) return Math.round(seconds / 3600) + ' h'
  return Math.round(seconds / 86400) + ' d'
}

// between formats the interval between two timestamps of the controller, or returns '' if time is
// not set. The browser's clock plays no part, so an interval stands still while the data is old.
export const between = (now, time) => time ? interval(Date.parse(now) - Date.parse(time)) : ''
