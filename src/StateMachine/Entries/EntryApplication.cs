using System.Text;
using RaftCluster.StateMachine.Idempotency;
using RaftCluster.StateMachine.Leases;
using RaftCluster.StateMachine.Locks;
using RaftCluster.StateMachine.Sites;

namespace RaftCluster.StateMachine;

/// <summary>
/// Applies log entries to the rows. Each transaction is evaluated against an <see cref="Overlay"/>, which buffers its
/// changes; if it is accepted, the changes are written as one revision. The result depends only on the entry and the
/// rows, with no clock, no randomness and no storage but the given interfaces, so every node computes the same state.
/// Not thread-safe.
/// </summary>
/// <remarks>
/// The other parts of this class are Ranges (removing a whole range at once), Sites (changes from other sites), Imports
/// (revisions of another store) and Refusals, whose <c>FindRejection</c> checks quotas and the rules of shared tables.
/// </remarks>
internal sealed partial class EntryApplication
{
    private readonly IRowChanges _rows;
    private readonly StoredOutcomes _storedOutcomes;
    private readonly DirectWrites _direct;

    // Builds the current revision's record for the change log, and its state hash.
    private readonly ChangeList _changes = new();

    // What is derived from system tables, and kept current by UpdateDerivedState.
    private readonly Guards _guards = new();
    private readonly Quotas _quotas = new();
    private readonly SharedTables _shared = new();
    private readonly List<LeaseEvent> _leaseEvents = [];
    private long _placementChanges;

    /// <summary>
    /// The leader's timestamp in the current entry. The position's time is later than this if an earlier leader's clock
    /// ran ahead.
    /// </summary>
    private long _leaderTime;

    public EntryApplication(IRowChanges rows, IOutcomeRecords stored)
    {
        _rows = rows;
        _storedOutcomes = new StoredOutcomes(stored);
        _direct = new DirectWrites(rows, _changes, _quotas, _shared);

        // Load the in-memory state that is derived from system tables. Empty bounds scan a whole table.
        using var locks = rows.Scan(Encoding.UTF8.GetBytes(SystemTables.Locks), [], [], descending: false);
        while (locks.Next())
        {
            _guards.Update(Encoding.UTF8.GetString(locks.Key), locks.Value);
        }

        using var tables = rows.Scan(Encoding.UTF8.GetBytes(SystemTables.Tables), [], [], descending: false);
        while (tables.Next())
        {
            _quotas.Update(tables.Key, tables.Value);
            _shared.OnTableChanged(tables.Key, tables.Value);
        }

        using var sites = rows.Scan(Encoding.UTF8.GetBytes(SystemTables.Sites), [], [], descending: false);
        while (sites.Next())
        {
            _shared.OnSiteChanged(sites.Key, sites.Value);
        }

        using var conflicts = rows.Scan(Encoding.UTF8.GetBytes(SystemTables.Conflicts), [], [], descending: false);
        while (conflicts.Next())
        {
            _shared.Conflicts.OnConflictRowChanged(conflicts.Key, change: 1);
        }
    }

    /// <summary>
    /// Counts the changes to the definitions and layouts of tables without a leader. The store watches it to tell when
    /// cached definitions are outdated.
    /// </summary>
    public long LeaderlessChanges => _quotas.LeaderlessChanges + _placementChanges;

    /// <summary>
    /// Counts the writes and deletes of tokens, roles and issuers. The store watches it to tell when cached tokens are
    /// outdated.
    /// </summary>
    public long TokenChanges { get; private set; }

    /// <summary>Whether any table is written at one site alone.</summary>
    public bool HasHomes => _shared.HasHomes;

    /// <summary>The memory that the guards of all locks take, in bytes.</summary>
    public long MemoryOfGuards => _guards.Memory;

    /// <summary>How many conflicts the rows of shared tables have.</summary>
    public ConflictCounts Conflicts => _shared.Conflicts;

    /// <summary>The leases that the last entry created or ended, in order.</summary>
    public IReadOnlyList<LeaseEvent> LeaseEvents => _leaseEvents;

    /// <summary>Applies one entry.</summary>
    /// <param name="before">The position before it.</param>
    /// <param name="index">The entry's index, above the position's.</param>
    /// <param name="term">The entry's term, not below the position's.</param>
    /// <param name="entry">The entry; empty for one that only Raft itself uses.</param>
    /// <param name="outcomes">What each transaction did.</param>
    /// <returns>The position after it.</returns>
    public AppliedPosition Apply(
        in AppliedPosition before,
        long index,
        long term,
        ReadOnlySpan<byte> entry,
        out Outcome[] outcomes
    )
    {
        Invariant.Holds(index > before.Index, "entries arrive in the log's order, each once");
        Invariant.Holds(term >= before.Term, "terms never go back");
        _leaseEvents.Clear();
        var position = before with { Index = index, Term = term };
        if (entry.IsEmpty)
        {
            outcomes = [];
            return position;
        }

        var reader = EntryCodec.ReadTransactions(entry);
        position = position with { Time = Math.Max(before.Time, reader.Header.Time) };
        _leaderTime = reader.Header.Time;
#if CHAOS
        if (Mutant.Is(Mutant.ApplyWithLocalClock))
        {
            position = position with { Time = Math.Max(before.Time, Mutant.LocalClock()) };
        }

#endif
        // An entry of this format shows that all members can open the newer store format, so this store may use it.
        if (reader.Header.Format >= EntryFormats.OfNewestStore)
        {
            _rows.UseNewestFormat();
        }

        outcomes = new Outcome[reader.Header.Count];
        _storedOutcomes.Begin();

        // Prefetch the rows that the entry will write.
        _rows.Expect(reader);
        for (var i = 0; reader.Next(out var transaction); i++)
        {
            _rows.Begin(isLast: i == outcomes.Length - 1);
            // Retain keeps the rows in an outcome until the response is sent: in memory, or in a file if they are many.
            outcomes[i] = _rows.Retain(
                transaction.Frame is { } frame
                    ? RunFramed(ref position, transaction, frame)
                    : Run(ref position, transaction, fences: [])
            );
        }

        // Evict the oldest outcomes that are stored under idempotency keys, if they exceed their limits.
        _storedOutcomes.Complete(position.Time);
        return position;
    }

    /// <summary>Runs a transaction that has a frame: an idempotency key, the fences of locks, or both.</summary>
    private Outcome RunFramed(ref AppliedPosition position, in TransactionView transaction, TransactionFrame frame)
    {
        // A retry gets the stored outcome of the first attempt. A different request under the same idempotency key is
        // rejected.
        if (frame.Key is { } requestKey && _storedOutcomes.Find(requestKey, position.Time) is { } stored)
        {
            return stored.RequestHash == requestKey.RequestHash
                ? new Outcome.Replayed(position.Revision, stored.Outcome)
                : new Outcome.KeyReused(position.Revision);
        }

        var outcome = FindStaleFence(position, frame) ?? Run(ref position, transaction, frame.Fences.AsSpan());
        // Store the outcome for retries. A failure for a changed table definition is not stored, so that a retry runs
        // again.
        if (frame.Key is { } keyToStore && outcome is not Outcome.Failed { Kind: FailureKind.TableChanged })
        {
            _storedOutcomes.Store(keyToStore, position.Time, outcome);
        }

        return outcome;
    }

    /// <summary>
    /// Returns the rejection for the first fence that is not its lock's current one; null if all are current.
    /// </summary>
    private Outcome.Fenced? FindStaleFence(in AppliedPosition position, TransactionFrame frame)
    {
#if CHAOS
        if (Mutant.Is(Mutant.IgnoreFence))
        {
            return null;
        }

#endif
        foreach (var fence in frame.Fences)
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
            CommandKind.Transaction => Transact(ref position, transaction.Transaction!, fences),
            CommandKind.Clear => Clear(ref position, transaction.Clearing!, fences),
            _ => throw new InvariantException($"unknown command {transaction.Kind}"),
        };

    /// <summary>
    /// Applies a single put, delete or range delete. It is rejected if a guard covers its rows and it lacks the fence
    /// of that guard's lock. That is reported in preference to a failed precondition.
    /// </summary>
    private Outcome RunCommand(ref AppliedPosition position, in TransactionView command, ReadOnlySpan<Fence> fences)
    {
        var isRange = command.Kind == CommandKind.DeleteRange;
        string? missingFence = null;
        if (_guards.Any)
        {
            missingFence = isRange
                ? _guards.FindMissingFence(command.Table, command.Start, command.End, fences)
                : _guards.FindMissingFence(command.Table, command.Key, fences);
        }

        if (missingFence is not null)
        {
            return TransactionEvaluation.Fenced(new Overlay(_rows, position), position.Revision, missingFence);
        }

        var current = isRange ? RowMetadata.None : _rows.Find(command.Table, command.Key);
        if (!command.When.Accepts(current.Revision))
        {
            return new Outcome.Rejected(position.Revision, current.Revision);
        }

        // The fast path writes without an overlay, if no lease, quota, system table or shared table is in the way. The
        // count is the new version for a put, and the removed rows for a delete. With 0 there is no revision.
        if (_direct.CanApply(command, current))
        {
            BeginRevision(position);
            var count = _direct.Apply(command, current, position.Revision + 1);
            if (count > 0)
            {
                CompleteRevision(ref position);
            }

            return Command.OutcomeOf(command.Kind, position.Revision, count);
        }

        var overlay = new Overlay(_rows, position);
        var context = new OperationContext(overlay, _guards, fences, _shared) { Allowance = ReadAllowance.Unlimited() };
        var result = command.ToCommand().ToOperation().Evaluate(context);
        if (FindRejection(position, overlay) is { } rejected)
        {
            return rejected;
        }

        Commit(ref position, overlay);
        return Command.OutcomeOf(command.Kind, position.Revision, Command.CountOf(result));
    }

    private Outcome Transact(ref AppliedPosition position, Transaction transaction, ReadOnlySpan<Fence> fences)
    {
        // Prefetch the rows that the transaction will use.
        _rows.Expect(transaction);

        // A few special transactions set a note: a small replicated value that is stored outside the rows.
        Notes.ApplyIfNote(_rows, transaction);
        var overlay = new Overlay(_rows, position);
        var outcome = TransactionEvaluation.Run(transaction, overlay, _guards, fences, _shared);
        if (outcome is not Outcome.Transacted transacted)
        {
            return outcome;
        }

        if (FindRejection(position, overlay) is { } rejected)
        {
            return rejected;
        }

        Commit(ref position, overlay);
        // The progress of subscriptions is stored outside the rows too, so Commit does not write it.
        overlay.Progress?.ForEach(saved => _rows.SaveProgress(saved.Name, saved.Part, saved.Record));
        return transacted with { Revision = position.Revision };
    }

    private void BeginRevision(in AppliedPosition position) =>
        _changes.Begin(position.StateHash, position.Revision + 1, position.Term, position.Index, position.Time);

    private void CompleteRevision(ref AppliedPosition position)
    {
        position = position with { Revision = position.Revision + 1, StateHash = _changes.Complete() };
        _rows.AppendToChangeLog(position.Revision, _changes.Record);
    }

    /// <summary>Writes a transaction's changes as one revision. Creates no revision if nothing changed.</summary>
    /// <param name="position">The position before the transaction; updated to the position after it.</param>
    /// <param name="overlay">The transaction's changes.</param>
    /// <param name="cleared">A range to remove in the same revision; null for none.</param>
    /// <param name="isStamped">Whether the changes came from another site, and so already have version stamps.</param>
    private void Commit(
        ref AppliedPosition position,
        Overlay overlay,
        RangeRemoval? cleared = null,
        bool isStamped = false
    )
    {
        // 1. Add the changes that follow from the transaction's own.
        AddLeaseEndsAndVersionRecords(position, overlay, isStamped, ref cleared);

        // 2. If the transaction asks for it, raise the floor (the oldest readable revision), and jump ahead to a
        // higher revision number. Such a jump creates a revision even if no row changes.
        _rows.RaiseFloor(overlay.Floor);
        var hasRevision = overlay.Raises;
        if (hasRevision)
        {
            position = position with { Revision = overlay.Revision - 1 };
            BeginRevision(position);
            _changes.MarkRaised();
        }

        // 3. Write the rows and the range removal. The first change begins the revision.
        foreach (var row in overlay.Changes)
        {
            if (!hasRevision)
            {
                BeginRevision(position);
                hasRevision = true;
            }

            Write(row, overlay.Revision);
            UpdateDerivedState(row);
        }

        if (cleared is { } removed)
        {
            if (!hasRevision)
            {
                BeginRevision(position);
                hasRevision = true;
            }

            _rows.RemoveAll(removed.Table, removed.Range, removed.Size, overlay.Revision);
            _changes.AddClear(removed.Table, removed.Range, removed.Size);
        }

        if (!hasRevision)
        {
            return;
        }

        // 4. Update the lists of rows on each lease, and complete the revision.
        foreach (var (lease, row, listed) in overlay.Lists.Changes)
        {
            _rows.SetListed(lease, row, listed);
        }

        CompleteRevision(ref position);
    }

    /// <summary>
    /// Adds to the overlay the ends of leases that have lost their last row, and the version records of shared rows,
    /// which say when and where each was written. If the transaction stops sharing a table, that table's version
    /// records become the range to remove.
    /// </summary>
    private void AddLeaseEndsAndVersionRecords(
        in AppliedPosition position,
        Overlay overlay,
        bool isStamped,
        ref RangeRemoval? cleared
    )
    {
        // If any table is shared, record the rows that have expired. Only from version 2 of the merge rules on is an
        // expiry replicated as such.
        if (_shared is { Any: true, UsesRulesV2: true } && !isStamped)
        {
            // This comes first: once an unused lease is gone, a client's delete of its last row looks like an expiry.
            RowExpiry.ExpireAll(overlay, _shared);
        }

        TransactionEvaluation.EndUnusedLeases(overlay);

        // Give local writes of shared rows their stamps. Changes from another site have them already.
        if (_shared.Any && !isStamped)
        {
            LocalWrites.StampAll(overlay, _shared);
            cleared ??= EndSharing(position, overlay);
        }

        // Copy the deadlines of renewed leases into their rows' records, so that the other sites get them.
        RowExpiry.RenewRecords(overlay, _shared);
    }

    private void Write(OverlayRow row, long revision)
    {
        // Find also selects the row that _rows.Write and _rows.Remove act on.
        var found = _rows.Find(row.Id.Table, row.Id.Key);
        Invariant.Holds(found == row.Before, "nothing is written while a transaction is decided");
        if (row.Metadata.Exists)
        {
            Span<byte> contentType = stackalloc byte[FieldLimits.MaximumContentTypeLength];
            contentType = contentType[..Encoding.UTF8.GetBytes(row.ContentType.AsSpan(), contentType)];
            _rows.Write(row.Metadata, contentType, row.Value.Span);
            _changes.AddWrite(found, row.Id.Table, row.Id.Key, contentType, row.Value.Span, row.Metadata.Lease);
        }
        else
        {
            _rows.Remove(revision);
            _changes.AddDelete(found, row.Id.Table, row.Id.Key);
        }
    }

    /// <summary>Updates the in-memory state that is derived from system tables.</summary>
    private void UpdateDerivedState(OverlayRow row)
    {
        if (!SystemTables.IsSystem(row.Id.Table))
        {
            return;
        }

        switch (Encoding.UTF8.GetString(row.Id.Table))
        {
            case SystemTables.Locks:
                _guards.Update(Encoding.UTF8.GetString(row.Id.Key), row.Value.Span);
                break;
            case SystemTables.Tables:
                _quotas.Update(row.Id.Key, row.Metadata.Exists ? row.Value.Span : default);
                _shared.OnTableChanged(row.Id.Key, row.Metadata.Exists ? row.Value.Span : default);
                break;
            case SystemTables.Tokens or SystemTables.Roles or SystemTables.Issuers:
                TokenChanges++;
                break;
            case SystemTables.Placement:
                _placementChanges++;
                break;
            case SystemTables.Sites:
                _shared.OnSiteChanged(row.Id.Key, row.Metadata.Exists ? row.Value.Span : default);
                break;
            case SystemTables.Conflicts:
                // The change is 1 for a new row, -1 for a removed one, and otherwise 0.
                _shared.Conflicts.OnConflictRowChanged(
                    row.Id.Key,
                    change: (row.Metadata.Exists ? 1 : 0) - (row.Before.Exists ? 1 : 0)
                );
                break;
            case SystemTables.Leases when row.Before.Created != row.Metadata.Created:
                // The lease's row was created, removed, or both.
                RecordLeaseEvents(row);
                break;
        }
    }

    /// <summary>
    /// Reports a created or ended lease, for the leader's timers. An event names the lease by its id and the revision
    /// that created it, because an id can be used again.
    /// </summary>
    private void RecordLeaseEvents(OverlayRow row)
    {
        var id = LeaseRecord.IdOf(row.Id.Key);
        var lease = row.Metadata.Exists ? LeaseRecord.Read(row.Value.Span) : null;

        // A lease with a shared id is known at other sites too. Its deadline is replicated, so the event has the time
        // that is left until then.
        if (lease is { SharedId: not 0 })
        {
            var leftMs = ExpiryLeases.TimeLeft(id, lease, _leaderTime);
            _leaseEvents.Add(new LeaseEvent(id, row.Metadata.Created, lease.TtlMs, leftMs));
            return;
        }

        // A TTL of 0 reports the end of the lease that had this id before.
        if (row.Before.Exists)
        {
            _leaseEvents.Add(new LeaseEvent(id, row.Before.Created, TtlMs: 0));
        }

        if (lease is not null)
        {
            _leaseEvents.Add(new LeaseEvent(id, row.Metadata.Created, lease.TtlMs));
        }
    }
}
