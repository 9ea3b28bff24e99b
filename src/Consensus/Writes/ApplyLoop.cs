using RaftCluster.Node.Consensus.Log;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Storage;

namespace RaftCluster.Node.Consensus.Writes;

/// <summary>
/// Feeds what is committed to the state machine, in order, one run at a time. Anything that goes wrong here would make this
/// replica differ from the others, so it ends the process.
/// <para>
/// It runs on the thread pool when somebody waits for it: a leader's callers, a follower's readers. Otherwise on a thread that gives way
/// to the rest, for what a follower has yet to write and to answer its leader is what the cluster's writes wait for.
/// </para>
/// </summary>
internal sealed class ApplyLoop(
    IRaftLog log, IStateMachine machine, CommitProgress progress, ProgressGate revisions, Proposer proposer,
    StateComparison states, ConsensusMeasures measures, TimeProvider time, Action<int, string> stop) : IThreadPoolWorkItem
{
    private const int ReadBytes = 4 << 20;

    /// <summary>So many entries behind, rows are applied like anything else: on a busy machine they would fall back further and further.</summary>
    private const int MostBehind = 16;

    /// <summary>So are entries of more bytes than that: who begins to wait while one is being applied must wait for its end.</summary>
    private const int MostBytesBehind = 64 << 10;

    private readonly Lock _gate = new();

    // Held while entries are being applied.
    private readonly AsyncLock _mutex = new();

    // Guarded by the gate: who applies, or is about to, and whether more was committed since it last looked.
    private volatile Runner _runner;
    private bool _hasMore;
    private LowPriorityThread? _quiet;

    private volatile bool _closed;

    private enum Runner
    {
        /// <summary>All that was committed is applied.</summary>
        Nobody,

        /// <summary>The thread pool.</summary>
        Pool,

        /// <summary>The thread that gives way.</summary>
        Quiet,
    }

    /// <summary>Whether this node leads, and so has callers that wait for their entries. Those of a loop by itself always wait.</summary>
    public Func<bool> Leads { private get; init; } = static () => true;

    /// <summary>Told of the history's first write, before anybody else is.</summary>
    public Action<AppliedPosition>? FirstWrite { private get; init; }

    /// <summary>Told the term of each entry that is applied.</summary>
    public Action<long>? TermApplied { private get; init; }

    private bool IsAwaited =>
        progress.Committed - progress.Applied.Reached > MostBehind || progress.Applied.IsAwaited || revisions.IsAwaited || Leads()
        || log.BytesFrom(progress.Applied.Reached + 1) > MostBytesBehind;

    /// <summary>More is committed.</summary>
    public void Wake()
    {
        lock (_gate)
        {
            // Asked in here: who begins to wait is either seen now, or hurries what is begun below.
            var next = IsAwaited ? Runner.Pool : Runner.Quiet;
            _hasMore = true;
            if (_runner == Runner.Nobody || (_runner == Runner.Quiet && next == Runner.Pool))
            {
                Begin(next);
            }
        }
    }

    /// <summary>Somebody waits for what is committed: if that was left to the quiet thread, it is no longer.</summary>
    public void Hurry()
    {
        lock (_gate)
        {
            if (_runner == Runner.Quiet)
            {
                _hasMore = true;
                Begin(Runner.Pool);
            }
        }
    }

    /// <summary>Completes when nothing is being applied; call it when nothing more is committed.</summary>
    public async Task DrainAsync(CancellationToken cancellation) =>
        await progress.Applied.WaitAsync(progress.Committed, cancellation).ConfigureAwait(false);

    /// <summary>Waits until nothing is being applied, and lets nothing be applied until the result is disposed.</summary>
    public ValueTask<AsyncLock.Holder> PauseAsync() => _mutex.TakeAsync();

    /// <summary>Applies nothing any more, once this has returned: log and rows may be closed.</summary>
    public async ValueTask CloseAsync()
    {
        lock (_gate)
        {
            _closed = true;
            _quiet?.Dispose();
        }

        using (await _mutex.TakeAsync().ConfigureAwait(false))
        {
            // Whatever was under way has ended.
        }
    }

    void IThreadPoolWorkItem.Execute() => Run(Runner.Pool);

    private void Begin(Runner next)
    {
        _runner = next;
        if (next == Runner.Pool)
        {
            ThreadPool.UnsafeQueueUserWorkItem(this, preferLocal: false);
        }
        else if (!_closed)
        {
            _quiet ??= new LowPriorityThread("raft-apply", () => Run(Runner.Quiet));
            _quiet.Wake();
        }
    }

    private void Run(Runner runner)
    {
        try
        {
            while (HasWork(runner))
            {
                using (_mutex.Take())
                {
                    ApplyCommitted(runner);
                }
            }
        }
        catch (Exception broken)
        {
            var code = broken is StorageException store ? StorageFaults.ExitCodeOf(store.Fault) : ExitCode.Internal;
            stop(code, $"applying the entry after {machine.Applied.Index} failed: {broken.GetType().Name}: {broken.Message}");
            throw;
        }
    }

    /// <summary>Whether there is anything left for a runner, in whose place another may go on.</summary>
    private bool HasWork(Runner runner)
    {
        lock (_gate)
        {
            if (_runner != runner)
            {
                return false;
            }

            if (!_hasMore)
            {
                _runner = Runner.Nobody;
                return false;
            }

            _hasMore = false;
            return true;
        }
    }

    private void ApplyCommitted(Runner runner)
    {
        // Those who came while the quiet thread applied an entry are told here, and not there: what goes on then may begin new threads,
        // which give way as their maker does.
        revisions.Advance(machine.Applied.Revision);
        progress.Applied.Advance(machine.Applied.Index);
        var applied = progress.Applied.Reached;
        var committed = progress.Committed;
        while (applied < committed && !_closed)
        {
            var entries = log.Read(applied + 1, committed, ReadBytes);
            Invariant.Holds(entries.Count > 0, "what is committed and not applied is in the log");
            foreach (var entry in entries)
            {
                if (_closed || _runner != runner)
                {
                    return;
                }

                var begun = time.GetTimestamp();
                var isFirstWrite = entry.Kind == LogEntryKind.Command && machine.Applied.Time == 0;
                var outcomes = machine.Apply(entry.Index, entry.Term, entry.Kind == LogEntryKind.Command ? entry.Payload : default);
                measures.ApplyTook?.Invoke(time.GetElapsedTime(begun));
                if (isFirstWrite)
                {
                    FirstWrite?.Invoke(machine.Applied);
                }

                applied = entry.Index;
                states.Applied(machine.Applied);
                if (_runner == runner)
                {
                    revisions.Advance(machine.Applied.Revision);
                    progress.Applied.Advance(applied);
                }

                TermApplied?.Invoke(entry.Term);
                if (entry.Kind == LogEntryKind.Command)
                {
                    proposer.Applied(entry, outcomes, begun);
                }
            }
        }
    }
}
