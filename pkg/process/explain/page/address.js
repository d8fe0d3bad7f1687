// This module reads and writes the page's address, ?kind=KIND&find=TEXT&verdict=VERDICT&offset=N#KEY.
// The address and the page always agree: each change of the filter or the selection is written to
// the address, and each change of the address is read back. A reload, Back or a copy of the address
// therefore shows the same list and the same object.

const parameter = name => new URLSearchParams(location.search).get(name) ?? ''

export const kind = parameter('kind') // another kind is another document

export const filterInAddress = () => ({
  find: parameter('find'),
  verdict: parameter('verdict'),
  offset: Math.max(0, parseInt(parameter('offset')) || 0),
})

// linkTo returns the link that selects the object with the given key.
export const linkTo = key => '#' + key.split('/').map(encodeURIComponent).join('/')

// keyIn returns the key that a location or a link selects, or '' if it is malformed.
export function keyIn({hash}) {
  try {
    return decodeURIComponent(hash.slice(1))
  } catch {
    return ''
  }
}

// wasAutomatic reports whether the page itself has put the key into the address, before a reload.
export const wasAutomatic = () => history.state?.isAutomatic ?? false

// writeAddress writes the filter and the selection to the address. If isChoice is true and the
// address changes, the browser's history gets a new entry, so that Back undoes the choice.
export function writeAddress({filter, selection: {key, isAutomatic}}, isChoice) {
  const address = new URL(location)
  address.search = new URLSearchParams(Object.entries({kind, ...filter}).filter(([, v]) => v))
  address.hash = key && linkTo(key)
  if (isChoice && address.href != location.href) history.pushState({isAutomatic}, '', address)
  else history.replaceState({isAutomatic}, '', address)
}
