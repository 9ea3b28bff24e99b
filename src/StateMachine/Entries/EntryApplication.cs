using RaftCluster.StateMachine.Earlier;
using RaftCluster.StateMachine.Idempotency;

namespace RaftCluster.StateMachine;

/// <summary>
/// Applies log entries to the rows. Each transaction is evaluated against an <see cref="Overlay"/>, which buffers its
/// changes; if it is accepted, the changes are written as one revision. The result depends only on the entry and the
/// rows, with no clock, no randomness and no storage but the given interfaces, so every node computes the same state.
/// Not thread-safe.
/// </summary>
/// <remarks>
/// This file takes an entry apart, and runs each transaction by its kind. The other parts of this class are:
/// <code>
/// Commit        writes an overlay's changes as one revision
/// DerivedState  caches of system tables, such as _guards (keys that locks protect), _quotas and _shared
/// Refusals      FindRejection checks quotas, unique indexes and the rules of shared tables
/// Retries       stores and replays the outcomes under idempotency keys
/// Ranges        Clear removes a whole range at once; ClearAbandonedEntries empties dropped or failed indexes
/// Builds        TryFillIndex writes the entries of a new index without an overlay
/// Sites         MergeChanges applies the changes of another site
/// Imports       Import replays the revisions of another store
/// Gaps          SkipRevisions continues above the revisions that a restore has lost
/// </code>
/// <c>position</c> is the store's applied position: log index, revision, time and state hash. Each commit advances it.
/// </remarks>
internal sealed partial class EntryApplication
{
    private readonly IRowChanges _rows;
    private readonly StoredOutcomes _storedOutcomes;
    private readonly StoredOutcomes _receipts;
    private readonly DirectWrites _direct;

    // Builds the current revision's record for the change log, and its state hash.
    private readonly ChangeList _changes = new();

    /// <summary>
    /// The leader's timestamp in the current entry. The position's time is later than this if an earlier leader's clock
    /// ran ahead.
    /// </summary>
    private long _leaderTime;
    private EntryRules _rules;
    private long _backupIndex;

    public EntryApplication(IRowChanges rows, IOutcomeRecords stored, IOutcomeRecords receipts, long revision)
    {
        _rows = rows;
        _storedOutcomes = new StoredOutcomes(stored);
        _receipts = new StoredOutcomes(receipts);
        _direct = new DirectWrites(rows, _changes, _quotas, _shared, _indexed);
        LoadDerivedState(rows, revision);
    }

    /// <summary><see cref="IStateMachine.BackupIndex"/> among the entries that this instance has applied.</summary>
    public long BackupIndex => Volatile.Read(ref _backupIndex);

    /// <summary>Applies one entry.</summary>
    /// <param name="index">The entry's index, above the position's.</param>
    /// <param name="term">The entry's term, not below the position's.</param>
    /// <param name="entry">The entry; empty for one that only Raft itself uses.</param>
    public AppliedPosition Apply(
        in AppliedPosition before,
        long index,
        long term,
        ReadOnlyMemory<byte> entry,
        out Outcome[] outcomes
    )
    {
        Invariant.Holds(index > before.Index, "entries must arrive in log order, exactly once");
        Invariant.Holds(term >= before.Term, "terms must not decrease");
        _leaseEvents.Clear();
        _accessChanges.Clear();
        _hasSkipped = false;
        var position = before with { Index = index, Term = term };
        if (entry.IsEmpty)
        {
            Volatile.Write(ref _backupIndex, index);
            outcomes = [];
            return position;
        }

        var reader = EntryReader.InPlace(entry);
        position = position with { Time = Math.Max(before.Time, reader.Header.Time) };
        _leaderTime = reader.Header.Time;
        _rules = new EntryRules(reader.Header.Format);
#if CHAOS
        if (Mutant.Is(Mutant.ApplyWithLocalClock))
        {
            position = position with { Time = Math.Max(before.Time, Mutant.LocalClock()) };
        }

#endif
        if (_rules.UsesNewestStore)
        {
            _rows.UseNewestFormat();
        }

        outcomes = new Outcome[reader.Header.Count];
        _storedOutcomes.Begin();
        _receipts.Begin();

        // Prefetch the rows that the entry will write. This affects only speed.
        _rows.Expect(reader);
        for (var i = 0; reader.Next(out var transaction); i++)
        {
            if (!Notes.IsLeaseCheckpoint(transaction.Transaction))
            {
                Volatile.Write(ref _backupIndex, index);
            }

            _rows.Begin(isLast: i == outcomes.Length - 1);
            // Retain keeps the rows in an outcome until the response is sent: in memory, or in a file if they are many.
            outcomes[i] = _rows.Retain(
                transaction.Envelope is { } envelope
                    ? RunInEnvelope(ref position, transaction, envelope)
                    : Run(ref position, transaction, fences: [])
            );
            ClearAbandonedEntries(ref position);
        }

#if CHAOS
        Invariant.Holds(!Mutant.IsIn(entry.Span, Mutant.AssertWhileApplying), "no mutant is in the entry");
        if (Mutant.IsIn(entry.Span, Mutant.ThrowWhileApplying))
        {
            throw new OverflowException("a mutant is in the entry");
        }

#endif
        // Record which revisions this term's leader has made (its timeline), under a random id from its first entry.
        // Positions that clients remember include that id, which reveals a cluster that has gone back in time.
        if (_rules.RecordsTimelines && position.Revision > before.Revision)
        {
            var timelines = new Timelines(_rows.Timelines, before.Revision);
            _rows.Timelines = timelines.After(reader.Header.RequestId, term, isRestore: _hasSkipped);
        }

        // Evict the oldest outcomes that are stored under idempotency keys, if they exceed their limits.
        var evicted = Math.Max(_storedOutcomes.Complete(position.Time), _receipts.Complete(position.Time));
        if (_rules.TracksEvictions && evicted > _rows.EvictedUntil)
        {
            _rows.EvictedUntil = evicted;
        }

        return position;
    }

    /// <summary>Runs a transaction that has an envelope: an idempotency key, the fences of locks, or both.</summary>
    private Outcome RunInEnvelope(
        ref AppliedPosition position,
        in TransactionView transaction,
        TransactionEnvelope envelope
    )
    {
        if (envelope.Key is { } key && (Replay(position, key) ?? FindDoubt(position, transaction, key)) is { } earlier)
        {
            return earlier;
        }

        _hasWrittenSharedRows = false;
        var outcome = FindStaleFence(position, envelope) ?? Run(ref position, transaction, envelope.Fences.AsSpan());
        if (envelope.Key is { } keyToStore)
        {
            StoreOutcome(keyToStore, position.Time, outcome);
        }

        return outcome;
    }

    /// <summary>
    /// Returns the rejection for the first fence that is not its lock's current one; null if all are current.
    /// </summary>
    private Outcome.Fenced? FindStaleFence(in AppliedPosition position, TransactionEnvelope envelope)
    {
#if CHAOS
        if (Mutant.Is(Mutant.IgnoreFence))
        {
            return null;
        }

#endif
        foreach (var fence in envelope.Fences)
        {
            var currentFence = TransactionEvaluation.CurrentFence(new Overlay(_rows, position), fence.Lock);
            if (currentFence != fence.Number)
            {
                return new Outcome.Fenced(position.Revision, fence.Lock, currentFence);
            }
        }

        return null;
    }

    private Outcome Run(ref AppliedPosition position, in TransactionView transaction, ReadOnlySpan<Fence> fences) =>
        InFormatOfEntry(
            transaction.Kind switch
            {
                CommandKind.Put or CommandKind.Delete or CommandKind.DeleteRange => RunCommand(
                    ref position,
                    transaction,
                    fences
                ),
                CommandKind.Transaction when transaction.Transaction!.Then is [Operation.MergeChanges merge, ..] =>
                    MergeChanges(ref position, transaction.Transaction, merge),
                CommandKind.Transaction when transaction.Transaction!.Then is [Operation.Import, ..] => Import(
                    ref position,
                    transaction.Transaction.Then,
                    fences
                ),
                CommandKind.Transaction => TryFillIndex(ref position, transaction.Transaction!)
                    ?? Transact(ref position, transaction.Transaction!, fences),
                CommandKind.Clear => Clear(ref position, transaction.Clearing!, fences),
                _ => throw new InvariantException($"unknown command {transaction.Kind}"),
            }
        );

    /// <summary>
    /// Applies a single put, delete or range delete. It is rejected if a guard covers its rows and it lacks the fence
    /// of that guard's lock. That is reported in preference to a failed precondition.
    /// </summary>
    private Outcome RunCommand(ref AppliedPosition position, in TransactionView command, ReadOnlySpan<Fence> fences)
    {
        if (FindMissingFence(command, fences) is { } missingFence)
        {
            return TransactionEvaluation.Fenced(new Overlay(_rows, position), position.Revision, missingFence);
        }

        var isRange = command.Kind == CommandKind.DeleteRange;
        var current = isRange ? RowMetadata.None : _rows.Find(command.Table, command.Key);
        if (!command.When.Accepts(current.Revision))
        {
            return new Outcome.Rejected(position.Revision, current.Revision);
        }

        // Most commands are written directly. One needs an overlay if it involves a lease, an index, an exceeded quota,
        // a system table or a shared table.
        return _direct.CanApply(command, current)
            ? WriteDirectly(ref position, command, current)
            : WriteThroughOverlay(ref position, command, fences);
    }

    /// <summary>The name of a lock that guards the command's rows and whose fence it lacks; null for none.</summary>
    private string? FindMissingFence(in TransactionView command, ReadOnlySpan<Fence> fences)
    {
        if (!_guards.Any)
        {
            return null;
        }

        return command.Kind == CommandKind.DeleteRange
            ? _guards.FindMissingFence(command.Table, command.Start, command.End, fences)
            : _guards.FindMissingFence(command.Table, command.Key, fences);
    }

    private Outcome WriteDirectly(ref AppliedPosition position, in TransactionView command, in RowMetadata current)
    {
        BeginRevision(position);
        // The count is the new version for a put, and the removed rows for a delete. With 0 there is no revision.
        var count = _direct.Apply(command, current, position.Revision + 1);
        if (count > 0)
        {
            CompleteRevision(ref position);
        }

        return Command.OutcomeOf(command.Kind, position.Revision, count);
    }

    private Outcome WriteThroughOverlay(
        ref AppliedPosition position,
        in TransactionView command,
        ReadOnlySpan<Fence> fences
    )
    {
        var overlay = new Overlay(_rows, position);
        var context = new OperationContext(overlay, _guards, fences, _shared) { Allowance = ReadAllowance.Unlimited() };
        var result = command.ToCommand().ToOperation().Evaluate(context);
        if (FindRejection(position, overlay) is { } rejected)
        {
            return rejected;
        }

        if (EndOutdatedHolding(ref position, overlay, fences) is { } outdated)
        {
            return outdated;
        }

        Commit(ref position, overlay);
        return Command.OutcomeOf(command.Kind, position.Revision, Command.CountOf(result));
    }

    /// <summary>Evaluates a transaction's conditions and operations, and commits it if it is accepted.</summary>
    private Outcome Transact(ref AppliedPosition position, Transaction transaction, ReadOnlySpan<Fence> fences)
    {
        _rows.Expect(transaction);
        if (Notes.SkipOf(transaction) is { } skip)
        {
            SkipRevisions(ref position, skip.End, skip.Shared);
        }

        // A few special transactions set a note: a small replicated value that is stored outside the rows.
        // The position's time stands still after a clock was ahead, so ids are raised to the leader's time.
        Notes.ApplyIfNote(_rows, transaction, position with { Time = _leaderTime }, _rules);
        var overlay = new Overlay(_rows, position);
        var outcome = TransactionEvaluation.Run(transaction, overlay, _guards, fences, _shared, _indexed);
        if (outcome is not Outcome.Transacted transacted)
        {
            return outcome;
        }

        if (FindRejection(position, overlay) is { } rejected)
        {
            return NameViolation(rejected, overlay, transaction, inElse: !transacted.Succeeded);
        }

        if (EndOutdatedHolding(ref position, overlay, fences) is { } outdated)
        {
            return outdated;
        }

        AddFailoverState(overlay, transaction);
        Commit(ref position, overlay);
        foreach (var cleared in overlay.Cleared)
        {
            AbandonEntriesIfEmpty(cleared.Table);
        }

        // The progress of subscriptions is stored outside the rows too, so Commit does not write it.
        overlay.Progress?.ForEach(saved => _rows.SaveProgress(saved.Name, saved.Part, saved.Record));
        return transacted with { Revision = position.Revision };
    }
}
