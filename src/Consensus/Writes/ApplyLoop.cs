using RaftCluster.Node.Consensus.Log;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Storage;

namespace RaftCluster.Node.Consensus.Writes;

/// <summary>
/// Applies committed entries to the state machine, in order, one run at a time. Any failure here would make this
/// replica differ from the others, so it ends the process.
/// <para>
/// It runs on the thread pool when a caller waits for it: a writer on the leader, or a reader on a follower. Otherwise
/// it runs on a low-priority thread. That leaves a follower's CPU to appending entries, which every write of the
/// cluster waits for, while no write waits for that follower's rows.
/// </para>
/// </summary>
/// <remarks>
/// Callers wait for a log index at <c>progress.Applied</c>, and for a revision at <c>revisions</c>. <c>Advance</c>
/// wakes them, and <c>Reached</c> is the value of its last call.
/// </remarks>
internal sealed class ApplyLoop(
    IRaftLog log,
    IStateMachine machine,
    CommitProgress progress,
    ProgressGate revisions,
    Proposer proposer,
    StateComparison states,
    ConsensusMeasures measures,
    TimeProvider time,
    Action<int, string> stop
) : IThreadPoolWorkItem
{
    private const int ReadBytes = 4 << 20;

    /// <summary>
    /// With more unapplied entries than this, the loop runs at normal priority. On a busy machine it would otherwise
    /// fall further and further behind.
    /// </summary>
    private const int MaxEntriesBehind = 16;

    /// <summary>
    /// The same limit in bytes. It keeps large entries off the low-priority thread, because a caller that starts to
    /// wait can't speed up the entry that is being applied.
    /// </summary>
    private const int MaxBytesBehind = 64 << 10;

    /// <summary>A busy machine may keep the low-priority thread waiting, but hardly this long for one entry.</summary>
    private static readonly TimeSpan _overdueAfter = TimeSpan.FromSeconds(5);

    private readonly Lock _gate = new();

    // Held while entries are being applied.
    private readonly AsyncLock _applyLock = new();

    // Guarded by the lock: which runner applies or is about to, and whether more was committed since it last checked.
    private volatile Runner _runner;
    private bool _hasMore;
    private LowPriorityThread? _lowPriorityThread;

    private volatile bool _closed;
    private long _entry;
    private long _entryStartedAt;
    private long _term;

    private enum Runner
    {
        /// <summary>All that was committed is applied.</summary>
        None,

        Pool,

        LowPriority,
    }

    /// <summary>
    /// Whether this node leads, and so has callers that wait for their entries. The default assumes that it does.
    /// </summary>
    public Func<bool> Leads { private get; init; } = static () => true;

    /// <summary>
    /// Called when the cluster's very first write is applied, before any waiter is woken. Nodes record it to tell
    /// different histories apart.
    /// </summary>
    public Action<AppliedPosition>? FirstWrite { private get; init; }

    /// <summary>Called with a term, before this loop applies its first entry of that term.</summary>
    public Action<long>? BeforeTerm { private get; init; }

    /// <summary>Called with the term of each applied entry, so that proposals of earlier terms stop waiting.</summary>
    public Action<long>? TermApplied { private get; init; }

    public AttemptTracker? Attempts { private get; init; }

    /// <summary>
    /// The index of the entry that is being applied; 0 for none. One that nobody needs yet counts only once it is
    /// overdue.
    /// </summary>
    public long UrgentEntry =>
        Volatile.Read(ref _entry) is not 0 and var entry
        && (_runner == Runner.Pool || time.GetElapsedTime(Volatile.Read(ref _entryStartedAt)) >= _overdueAfter)
            ? entry
            : 0;

    // Whether to apply at normal priority: a caller waits, or the backlog is too large.
    private bool IsUrgent =>
        progress.Committed - progress.Applied.Reached > MaxEntriesBehind
        || progress.Applied.IsAwaited
        || revisions.IsAwaited
        || Leads()
        || log.BytesFrom(progress.Applied.Reached + 1) > MaxBytesBehind;

    public void Wake()
    {
        lock (_gate)
        {
            // Decide under the lock: a new waiter is either seen now, or its Hurry finds the runner that is started
            // below.
            var next = IsUrgent ? Runner.Pool : Runner.LowPriority;
            _hasMore = true;
            // Start a runner if there is none, or take over from the low-priority one. Otherwise the current runner
            // finds the new entries by _hasMore.
            if (_runner == Runner.None || (_runner == Runner.LowPriority && next == Runner.Pool))
            {
                StartRunner(next);
            }
        }
    }

    /// <summary>
    /// Called when a caller starts to wait. Moves the work from the low-priority thread to the thread pool.
    /// </summary>
    public void Hurry()
    {
        lock (_gate)
        {
            if (_runner == Runner.LowPriority)
            {
                _hasMore = true;
                StartRunner(Runner.Pool);
            }
        }
    }

    /// <summary>Completes when nothing is being applied; call it when nothing more is committed.</summary>
    public async Task DrainAsync(CancellationToken cancellation) =>
        await progress.Applied.WaitAsync(progress.Committed, cancellation);

    /// <summary>Waits until nothing is being applied, and blocks applying until the result is disposed.</summary>
    public ValueTask<AsyncLock.Holder> PauseAsync() => _applyLock.AcquireAsync();

    /// <summary>Stops applying for good. The log and the rows may be closed when this returns.</summary>
    public async ValueTask CloseAsync()
    {
        lock (_gate)
        {
            _closed = true;
            _lowPriorityThread?.Dispose();
        }

        using (await _applyLock.AcquireAsync())
        {
            // Any run that was in progress has ended.
        }
    }

    void IThreadPoolWorkItem.Execute() => Run(Runner.Pool);

    private void StartRunner(Runner next)
    {
        _runner = next;
        if (next == Runner.Pool)
        {
            ThreadPool.UnsafeQueueUserWorkItem(this, preferLocal: false);
        }
        else if (!_closed)
        {
            _lowPriorityThread ??= new LowPriorityThread("raft-apply", () => Run(Runner.LowPriority));
            _lowPriorityThread.Wake();
        }
    }

    private void Run(Runner runner)
    {
        try
        {
            while (TryClaimWork(runner))
            {
                using (_applyLock.Acquire())
                {
                    ApplyCommitted(runner);
                }
            }
        }
        catch (Exception broken)
        {
            var code = broken is StorageException store ? StorageFaults.ExitCodeOf(store.Fault) : ExitCode.Internal;
            stop(
                code,
                $"applying the entry after {machine.Applied.Index} failed: {broken.GetType().Name}: {broken.Message}"
            );
            throw;
        }
    }

    /// <summary>
    /// Claims the pending work for a runner. False ends that runner: there is no more, or another has taken over.
    /// </summary>
    private bool TryClaimWork(Runner runner)
    {
        lock (_gate)
        {
            if (_runner != runner)
            {
                return false;
            }

            if (!_hasMore)
            {
                _runner = Runner.None;
                return false;
            }

            _hasMore = false;
            return true;
        }
    }

    private void ApplyCommitted(Runner runner)
    {
        // When the pool takes over, first wake the callers that started to wait during the low-priority thread's last
        // entry. That thread must not wake them: their continuations may start threads, which would inherit its
        // priority.
        revisions.Advance(machine.Applied.Revision);
        progress.Applied.Advance(machine.Applied.Index);
        var applied = progress.Applied.Reached;
        var committed = progress.Committed;
        while (applied < committed && !_closed)
        {
            var entries = log.Read(applied + 1, committed, ReadBytes);
            Invariant.Holds(entries.Count > 0, "committed entries that are not applied yet must be in the log");
            for (var at = 0; at < entries.Count; at++)
            {
                if (_closed || _runner != runner)
                {
                    return;
                }

                Invariant.Holds(entries[at].Index == applied + 1, "entries must be applied in order, exactly once");
                Invariant.Holds(entries[at].Index <= committed, "only committed entries may be applied");
                ApplyEntry(entries[at], runner);
                applied = entries[at].Index;
            }
        }
    }

    /// <summary>Applies one entry, and tells all who wait for it.</summary>
    private void ApplyEntry(in LogEntry entry, Runner runner)
    {
        if (entry.Term != _term)
        {
            _term = entry.Term;
            BeforeTerm?.Invoke(_term);
        }

        var started = time.GetTimestamp();
        // The applied time is that of the last write, so it is 0 before the first.
        var isFirstWrite = entry.Kind == LogEntryKind.Command && machine.Applied.Time == 0;
        FailStop.ApplyingEntry = entry.Kind == LogEntryKind.Command ? entry.Index : 0;
        Volatile.Write(ref _entryStartedAt, started);
        Volatile.Write(ref _entry, entry.Index);
        // Other entries (a leader's empty one, a configuration) change no rows, and only move the position.
        var outcomes = machine.Apply(
            entry.Index,
            entry.Term,
            entry.Kind == LogEntryKind.Command ? entry.Payload : default
        );
        FailStop.ApplyingEntry = 0;
        Volatile.Write(ref _entry, 0);
        measures.ApplyTook?.Invoke(time.GetElapsedTime(started));
        if (isFirstWrite)
        {
            FirstWrite?.Invoke(machine.Applied);
        }

        Attempts?.OnApplied(entry, outcomes);

        // Record the state hash, to compare it with the leader's.
        states.RecordApplied(machine.Applied);
        // If the pool has taken over meanwhile, a caller waits, and the pool wakes it in ApplyCommitted.
        if (_runner == runner)
        {
            revisions.Advance(machine.Applied.Revision);
            progress.Applied.Advance(entry.Index);
        }

        TermApplied?.Invoke(entry.Term);
        if (entry.Kind == LogEntryKind.Command)
        {
            // If this node proposed the entry, its writers get their results now.
            proposer.OnEntryApplied(entry, outcomes, started);
        }
    }
}
