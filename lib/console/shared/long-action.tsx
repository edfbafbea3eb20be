/** An action that can take many requests. Its dialog shows a dry run and the progress, and closing it stops the run. */
import type { ComponentChildren as Children, VNode } from 'preact';
import { useEffect, useRef, useState } from 'preact/hooks';
import { count } from '../../health/units.ts';
import { Action } from './forms.tsx';
import { Await } from './layout.tsx';
import { usePoll } from './polling.ts';

interface Controls {
  readonly signal: AbortSignal;
  /** `outcome` is the confirmation if the run stops here. */
  onProgress(messages: number, outcome?: string): void;
}

interface LongActionProps {
  label: string;
  title: string;
  /** A dangerous action cannot be confirmed before its preview has arrived. */
  tone?: 'primary' | 'danger' | undefined;
  /** Completes "12 … so far". */
  verb: string;
  preview(signal: AbortSignal): Promise<VNode>;
  /** Returns the confirmation. */
  run(controls: Controls): Promise<string>;
  children?: Children;
}

export function LongAction({ verb, preview, run, children, ...action }: LongActionProps): VNode {
  const [progress, setProgress] = useState<number>();
  const [isPreviewed, setPreviewed] = useState(false);
  const running = useRef<AbortController>(null);
  const start = async (): Promise<string> => {
    running.current = new AbortController();
    const { signal } = running.current;
    let latest = '';
    const onProgress: Controls['onProgress'] = (messages, outcome) => {
      latest = outcome ?? `${count(messages)} ${verb}.`;
      if (!signal.aborted) setProgress(messages);
    };
    try {
      return await run({ signal, onProgress });
    } catch (error) {
      if (error !== signal.reason) throw error;
      return `Stopped. ${latest}`;
    }
  };
  const onClose = (): void => {
    running.current?.abort();
    setProgress(undefined);
    setPreviewed(false);
  };
  return (
    <Action {...action} run={start} isWaiting={action.tone === 'danger' && !isPreviewed}>
      {children}
      <Preview load={preview} onLoaded={() => setPreviewed(true)} onClose={onClose} />
      <p class="muted">Back stops a run that is under way.</p>
      {progress !== undefined && <p>{`${count(progress)} ${verb} so far.`}</p>}
    </Action>
  );
}

interface PreviewProps {
  load(signal: AbortSignal): Promise<VNode>;
  onLoaded(): void;
  /** Called when the dialog goes. */
  onClose(): void;
}

function Preview({ load, onLoaded, onClose }: PreviewProps): VNode {
  const preview = usePoll(load, [], 0);
  useEffect(() => onClose, []);
  useEffect(() => {
    if (preview.data) onLoaded();
  }, [preview.data]);
  return <Await value={preview}>{(content) => content}</Await>;
}
