/** The dialog that every change goes through. Confirming does what it showed, and no more (SPEC CF5, CF7). */

import { type ComponentChildren as Children, Fragment, type VNode } from 'preact';
import { useContext, useEffect, useLayoutEffect, useRef, useState } from 'preact/hooks';
import { type Extent, hasOutgrown, RECOUNT_NOTE } from '../../reports/extent.ts';
import { withoutHttpAdvice } from '../../reports/loading.ts';
import type { Plan } from '../../reports/plans.ts';
import { count } from '../../reports/units.ts';
import type { Question } from '../editing/consent.ts';
import { Form, type Values, valuesOf } from './forms.tsx';
import { Problem } from './layout.tsx';
import type { Loaded } from './polling.ts';
import { Scope } from './scope.ts';
import { events, refresh, TARGET } from './session.ts';

export interface Controls {
  /** Aborts when the dialog closes. */
  readonly signal: AbortSignal;
  /** `outcome` is the confirmation if the run stops here. */
  onProgress(messages: number, outcome?: string): void;
}

/** Returns the confirmation to show. `accepted` is the question that the user has ticked for these values. */
export type Run = (
  values: Values,
  controls: Controls,
  accepted: Question | undefined,
) => Promise<string | Question>;

type Recount = Plan<unknown>['recount'];

/** A run that spares later messages has only `recount`. For any other, the dialog also compares the `extent` of a second preview. */
export type Previewed = { readonly content: Children } & (
  | { readonly run: Run; readonly recount: Recount; readonly extent?: never }
  | { readonly run: Run; readonly recount?: Recount | undefined; readonly extent: Extent }
  | { readonly run: undefined; readonly recount?: never; readonly extent?: never }
);

type Preview = (values: Values, signal: AbortSignal) => Promise<Previewed>;

/** An action that removes or moves messages gets its `run` from a preview of the form's present values. */
type Work = { run: Run; preview?: never } | { run?: never; preview: Preview };

type ActionProps = Work & {
  label: string;
  title: string;
  /** The label of the button that confirms, if it is not `label`. */
  confirm?: string | undefined;
  /** Whether the user has the permissions. Otherwise there is no button. */
  isAllowed: boolean;
  tone?: 'primary' | 'danger' | undefined;
  disabled?: boolean;
  /** Completes "12 … so far", for a run that takes many requests. */
  verb?: string;
  /** Returns what the user must accept before the action runs. */
  check?: (values: Values) => readonly string[];
  children?: Children;
};

/** A button that asks before it runs. */
export function Action(props: ActionProps): VNode | null {
  const scope = useContext(Scope);
  if (!props.isAllowed) return null;
  const open = (): void => {
    const detail = (onClose: () => void): VNode => (
      <Scope.Provider value={scope}>
        <Dialog {...props} onClose={onClose} />
      </Scope.Provider>
    );
    events.dispatchEvent(new CustomEvent('open', { detail }));
  };
  return (
    <button type="button" class={props.tone} disabled={props.disabled} onClick={open}>
      {props.label}
    </button>
  );
}

/** Holds the dialog outside its view, so that an update of the view neither changes nor closes it. */
export function OpenDialog(): VNode {
  const [shown, setShown] = useState<VNode>();
  useLayoutEffect(() => {
    let opened = 0;
    const open = (event: Event): void => {
      const key = ++opened;
      const close = () => key === opened && setShown(undefined);
      const { detail } = event as CustomEvent<(onClose: () => void) => VNode>;
      setShown(<Fragment key={key}>{detail(close)}</Fragment>);
    };
    events.addEventListener('open', open);
    return () => events.removeEventListener('open', open);
  }, []);
  return <>{shown}</>;
}

const ACCEPTED = 'cautions accepted';
/** Waits for a pause in typing, because a preview can read many messages. */
const TYPING_MS = 300;
const NAME_FIELDS = ['name', 'stream', 'destination', 'to'];

function keyOf({ [ACCEPTED]: _, ...values }: Values): string {
  return JSON.stringify(values);
}

/** `key` stands for the form's values. The result is empty until the preview of those has ended. */
function usePreview(
  preview: Preview | undefined,
  key: string | undefined,
  attempt: number,
): Loaded<Previewed> {
  const [state, setState] = useState<Loaded<Previewed> & { id?: string }>({});
  const id = `${attempt} ${key}`;
  useEffect(() => {
    if (preview === undefined || key === undefined) return;
    const abort = new AbortController();
    const load = async (): Promise<void> => {
      const result = await preview(JSON.parse(key), abort.signal).then(
        (data) => ({ data }),
        (error) => ({ error }),
      );
      if (!abort.signal.aborted) setState({ id, ...result });
    };
    const timer = setTimeout(load, state.id === undefined ? 0 : TYPING_MS);
    return () => {
      abort.abort();
      clearTimeout(timer);
    };
  }, [id]);
  return state.id === id ? state : {};
}

function Dialog({ children, onClose, ...props }: ActionProps & { onClose: () => void }): VNode {
  const { label, confirm = label, title, tone = 'primary', verb, preview } = props;
  const dialog = useRef<HTMLDialogElement>(null);
  const [abort] = useState(() => new AbortController());
  const [key, setKey] = useState<string>();
  const [attempt, setAttempt] = useState(0);
  const [progress, setProgress] = useState<number>();
  const [asked, setAsked] = useState<Question & { key: string; id: number }>();
  const previewed = usePreview(preview, key, attempt);
  const run = props.run ?? previewed.data?.run;
  const question = asked?.key === key ? asked : undefined;
  const readForm = (): void => {
    const form = dialog.current?.querySelector('form');
    if (form) setKey(keyOf(valuesOf(form)));
  };
  const close = (): void => {
    abort.abort();
    dialog.current?.close();
  };
  useLayoutEffect(() => {
    dialog.current?.showModal();
    readForm();
    addEventListener('hashchange', close, { signal: abort.signal });
    return () => abort.abort();
  }, []);
  const submit = async ({ [ACCEPTED]: isTicked, ...values }: Values): Promise<void> => {
    const submitted = keyOf(values);
    setKey(submitted);
    if (run === undefined || (preview && submitted !== key)) return;
    refusePaddedNames(values);
    const { signal } = abort;
    const accepted = isTicked && asked?.key === submitted ? asked : undefined;
    const runner = { run, verb, signal, accepted, setProgress };
    const doubt = await doubtOf(props, { values, shown: previewed.data, accepted, signal });
    if (signal.aborted) return;
    const detail =
      doubt ??
      (await withWarnings(() => untilStopped(runner, values)).catch((error) => {
        // A failed run may have taken some of the counted messages.
        setAttempt(attempt + 1);
        if (signal.aborted) return `Failed: ${withoutHttpAdvice(error)}`;
        throw error;
      }));
    if (typeof detail !== 'string') {
      setAttempt(attempt + 1);
      return setAsked({ ...detail, key: submitted, id: attempt });
    }
    close();
    events.dispatchEvent(new CustomEvent('done', { detail }));
    refresh();
  };
  return (
    <dialog ref={dialog} aria-label={title} onCancel={close} onClose={onClose} onInput={readForm}>
      <p class="target">
        On <b>{TARGET}</b>
      </p>
      <h2>{title}</h2>
      <Form submit={submit}>
        {children}
        {preview && <PreviewResult {...previewed} again={() => setAttempt(attempt + 1)} />}
        {verb && <Progress verb={verb} messages={progress} />}
        {question && <Cautions key={question.id} cautions={question.cautions} />}
        <div class="row end buttons">
          <button type="button" onClick={close}>
            Back
          </button>
          <button type="submit" class={tone} disabled={run === undefined}>
            {confirm}
          </button>
        </div>
      </Form>
    </dialog>
  );
}

interface Confirmation {
  readonly values: Values;
  readonly shown: Previewed | undefined;
  readonly accepted: Question | undefined;
  readonly signal: AbortSignal;
}

/** Counts again, and returns a question if the run would now do more than the dialog shows. */
async function doubtOf(
  { check, preview }: Pick<ActionProps, 'check' | 'preview'>,
  { values, shown, accepted, signal }: Confirmation,
): Promise<Question | undefined> {
  const cautions = accepted ? [] : (check?.(values) ?? []);
  if (cautions.length > 0) return { cautions };
  let change = await shown?.recount?.({ signal });
  if (change === undefined && shown?.extent) {
    const now = (await preview?.(values, signal))?.extent;
    if (!now || hasOutgrown(shown.extent, now)) change = 'this has changed since it was counted';
  }
  if (change === undefined) return undefined;
  return { cautions: [`Nothing was done, because ${change}. Check the new figures`] };
}

/** A page would not show the space. */
function refusePaddedNames(values: Values): void {
  const field = NAME_FIELDS.find((name) => values[name] !== values[name]?.trim());
  if (field === undefined) return;
  const error = new Error('This name starts or ends with a space. Remove it.');
  throw Object.assign(error, { details: { field } });
}

interface Runner {
  readonly run: Run;
  readonly verb: string | undefined;
  readonly signal: AbortSignal;
  readonly accepted: Question | undefined;
  setProgress(messages: number | undefined): void;
}

async function untilStopped(
  { run, verb, signal, accepted, setProgress }: Runner,
  values: Values,
): Promise<string | Question> {
  let latest = '';
  const onProgress: Controls['onProgress'] = (messages, outcome) => {
    latest = outcome ?? `${count(messages)} ${verb}.`;
    setProgress(messages);
  };
  try {
    return await run(values, { signal, onProgress }, accepted);
  } catch (error) {
    if (error !== signal.reason) throw error;
    return `Stopped. ${latest}`;
  }
}

/** Appends the warnings that arrive during an action to its confirmation. */
async function withWarnings(run: () => Promise<string | Question>): Promise<string | Question> {
  const warnings = new Set<string>();
  const add = (event: Event) => warnings.add(`Warning: ${(event as CustomEvent<string>).detail}.`);
  events.addEventListener('warning', add);
  const result = await run().finally(() => events.removeEventListener('warning', add));
  return typeof result === 'string' ? [result, ...warnings].join(' ') : result;
}

function PreviewResult({ data, error, again }: Loaded<Previewed> & { again(): void }): VNode {
  if (data)
    return (
      <div class="stack" aria-live="polite">
        {data.content}
        {data.extent && <p class="muted">{RECOUNT_NOTE}.</p>}
      </div>
    );
  if (error === undefined) return <p class="empty">Loading…</p>;
  return (
    <>
      <Problem error={error} />
      <div>
        <button type="button" onClick={again}>
          Count again
        </button>
      </div>
    </>
  );
}

function Progress({ verb, messages }: { verb: string; messages: number | undefined }): VNode {
  return (
    <>
      <p class="muted">Back stops a run that is under way.</p>
      {messages !== undefined && <p>{`${count(messages)} ${verb} so far.`}</p>}
    </>
  );
}

/** Takes a tick and not a second press, so that a double click accepts nothing. */
function Cautions({ cautions }: { cautions: readonly string[] }): VNode {
  const box = useRef<HTMLInputElement>(null);
  useLayoutEffect(() => {
    box.current?.focus({ preventScroll: true });
    box.current?.scrollIntoView({ block: 'center' });
  }, []);
  return (
    <div role="alert" class="stack">
      {cautions.map((text) => (
        <p key={text} class="notice warn">
          {text}.
        </p>
      ))}
      <label class="accept">
        <input ref={box} type="checkbox" name={ACCEPTED} required /> Go on anyway
      </label>
    </div>
  );
}

const TOAST_MS = { least: 10_000, perCharacter: 100 };

/** Announces the result of the latest action. */
export function Toast(): VNode {
  const [text, setText] = useState('');
  useLayoutEffect(() => {
    let timer: number | undefined;
    const show = (event: Event) => {
      const { detail } = event as CustomEvent<string>;
      setText(detail);
      clearTimeout(timer);
      const shownMs = Math.max(TOAST_MS.least, TOAST_MS.perCharacter * detail.length);
      timer = window.setTimeout(() => setText(''), shownMs);
    };
    events.addEventListener('done', show);
    return () => events.removeEventListener('done', show);
  }, []);
  return <div role="status">{text && <p class="toast">{text}</p>}</div>;
}
