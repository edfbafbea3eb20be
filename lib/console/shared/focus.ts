/** Keeps the keyboard's place when an update removes the focused element. */

/** Moves the focus to the nearest ancestor that remains, from which Tab continues. Returns the function that stops this. */
export function keepFocus(): () => void {
  let path: readonly HTMLElement[] = [];
  const remember = (event: Event): void => {
    path = event.composedPath().filter((one) => one instanceof HTMLElement);
  };
  const observer = new MutationObserver(() => {
    if (path[0]?.isConnected !== false || document.activeElement !== document.body) return;
    // A hidden ancestor does not take the focus.
    for (const ancestor of path.filter(({ isConnected }) => isConnected)) {
      if (!ancestor.hasAttribute('tabindex')) ancestor.tabIndex = -1;
      ancestor.focus({ preventScroll: true });
      if (document.activeElement === ancestor) return;
    }
  });
  addEventListener('focusin', remember);
  observer.observe(document.body, { childList: true, subtree: true });
  return () => {
    removeEventListener('focusin', remember);
    observer.disconnect();
  };
}
