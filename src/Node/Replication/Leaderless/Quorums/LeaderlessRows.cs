using RaftCluster.Node.Core.Tables;
using RaftCluster.StateMachine.Copies;
using RaftCluster.StateMachine.Versions;
using RaftCluster.StateMachine.Versions.Merging;

namespace RaftCluster.Node.Replication.Leaderless;

/// <summary>
/// Coordinates the reads and writes of single rows in tables without a leader, as in the ABD register algorithm. A
/// write first reads the row from a quorum, stamps the new version later than any that it found, and then writes it to
/// a quorum. A read queries a quorum, and if the replicas differ, writes the newest version back to a majority before
/// it responds. So with majority quorums each row is linearizable, whatever the clocks say.
/// </summary>
internal sealed partial class LeaderlessRows(CopyParts parts, Quorums quorums, Transition transition)
{
    // A random id of this process, which OriginOf mixes into the origin after a possible rollback.
    private readonly ulong _start = (ulong)parts.Options.Machine.NextId();
    private readonly RepeatAnnouncement _repeats = new(parts);

    /// <summary>The maximum number of concurrent versions that writes may give a row.</summary>
    public const int MostVersions = 32;

    /// <summary>Reads a row.</summary>
    public async ValueTask<RowOutcome> ReadAsync(
        Table table, byte[] key, RowOptions options, CancellationToken cancellation)
    {
        var place = Partitions.PlaceOf(table, key);
var copy = await parts.OpenAsync(table, cancellation).ConfigureAwait(false);
        var all = parts.Gossip.Holders;
        if (parts.Check(table, options) is { } beyond)
        {
            return parts.Measures.Count(beyond);
        }

        // A voter that is losing its vote may be the last to know, and then gets no more writes. So it also reads
        // another replica.
        options = options.In(table);
        options = options.R == 1 && !Partitions.ArePlaced(table) && all.Own >= 0 && transition.IsWanted(all)
            ? new RowOptions(R: 2, Sloppy: true)
            : options;
        using var share = new RecordReservation(parts.Memory, table.Definition.Conflicts, copy.LengthOf(place));
        if (await GatherAsync(copy, place, options, isWrite: false, share, cancellation).ConfigureAwait(false)
            is not { } gathered)
        {
            return parts.Measures.Count(new RowOutcome.Busy());
        }

        return parts.Measures.Count(parts.RefuseDropped(table)
            ?? TooFew(gathered)
            ?? await RepairAsync(copy, place, gathered, cancellation).ConfigureAwait(false)
            ?? Show(table, place, gathered.Merged));
    }

    /// <summary>Writes a row.</summary>
    /// <param name="table">Its table.</param>
    /// <param name="key">Its key.</param>
    /// <param name="wanted">The requested change.</param>
    /// <param name="options">The quorum options.</param>
    /// <param name="cancellation">Cancels the wait.</param>
    public async ValueTask<RowOutcome> WriteAsync(
        Table table, byte[] key, WantedWrite wanted, RowOptions options, CancellationToken cancellation)
    {
        var arrivedAt = wanted.ArrivedAt ?? parts.Time.GetTimestamp();
        var place = Partitions.PlaceOf(table, key);
var copy = await parts.OpenAsync(table, cancellation).ConfigureAwait(false);
        var write = Begin(table.Definition, wanted, place);
        if ((wanted.Context is not null && write.Replaced is null
            ? new RowOutcome.WrongContext()
            : parts.Check(table, options)) is { } wrong)
        {
            return parts.Measures.Count(wrong);
        }

        options = options.In(table);
        if (wanted.Repetition is { Kind: RepeatKind.Repeat } repetition)
        {
            var known = await _repeats.RunAsync(table.Name, place, repetition, options, arrivedAt, cancellation)
                .ConfigureAwait(false);
            write = write with { Wanted = wanted with { Repetition = known } };
        }

        // If this write stalls from here on, it must lose to the writes that overtake it.
        write = write with { BeganAt = parts.Clock.Now };
        var stated = table.Definition.Conflicts == ConflictRule.Merge ? wanted.MergedLength : 0;
        using var share = new RecordReservation(
            parts.Memory, table.Definition.Conflicts, copy.LengthOf(place) + stated);
        // Phase 1: read the row from a quorum, to learn the versions that this write must supersede.
        if (await GatherAsync(copy, place, options, isWrite: true, share, cancellation).ConfigureAwait(false)
            is not { } gathered)
        {
            return parts.Measures.Count(new RowOutcome.Busy());
        }

        var readable = parts.Measures.Read(gathered.Merged);
        var row = readable ?? RowVersions.None;
        if (IsBehind(row, write.Read) && gathered.IsEnough)
        {
            row = await GatherAllAsync(copy, place, gathered, share, cancellation).ConfigureAwait(false) ?? row;
        }

        var live = ShownRow.Live(row, parts.Clock.Now).Count;
        if ((parts.RefuseDropped(table)
            ?? RefuseSuperseded(gathered, options)
            ?? (write.MayBeBlind(gathered.Quorum) ? null : TooFewToWrite(gathered, options))
            ?? Refuse(write, row, gathered, live)) is { } refusal)
        {
            return parts.Measures.Count(refusal);
        }

        if (readable is null && wanted.Steps is not null)
        {
            // Steps modify the stored row. Starting from defaults instead would silently reset its sums.
            var tooFew = await RepairAsync(copy, place, gathered, cancellation).ConfigureAwait(false);
            return parts.Measures.Count(tooFew ?? new RowOutcome.Unreadable());
        }

        write = write with
        {
            HasMajority = Math.Min(gathered.Answered, gathered.Quorum.Needed) >= gathered.Quorum.All.Majority,
            IsStandIn = gathered.Quorum.All is { IsPlaced: true, Own: < 0 },
        };
        var isAbsent = wanted.IsDelete && live == 0 && readable is not null && gathered.IsEnough;
        if (isAbsent && wanted.Context is null && write.HasMajority && options.W is null
            && row.Versions.All(static one => one.IsDelete)
            && !(table.Definition.Conflicts == ConflictRule.Newest && parts.Gossip.Facts.MayRowsReturn))
        {
            // The row is already deleted, so finish like a read: no later read may find it. A new tombstone is needed
            // instead if a replica that was not read or a lost disk may have the row, or if it has only expired by this
            // clock, which may be fast.
            return parts.Measures.Count(await RepairAsync(copy, place, gathered, cancellation).ConfigureAwait(false) ?? new RowOutcome.Absent());
        }

        var stamped = table.Definition.Conflicts == ConflictRule.Newest
            ? write.Replace(row, copy.Origin, parts.Gossip.Facts.Floor)
            : await AddVersionAsync(copy, place, gathered, row, write, options).ConfigureAwait(false);
        if (stamped.Refusal is not null)
        {
            return parts.Measures.Count(stamped.Refusal);
        }

        // Phase 2: write the new record to a quorum.
        var (unconfirmed, copies, isEnough) = await SpreadAsync(
            table, place, stamped.Record, gathered, options, cancellation).ConfigureAwait(false);
        _repeats.WarnIfSuperseded(table.Name, options.Attempt);
        if (unconfirmed is not null || isAbsent)
        {
            return parts.Measures.Count(unconfirmed ?? new RowOutcome.Absent());
        }

        var context = stamped.Alone is { } all ? ContextToken.Write(all, place) : null;
        return parts.Measures.Count(wanted.IsDelete
            ? new RowOutcome.Removed(stamped.Version!.Stamp.Time, copies, isEnough, stamped.Others)
            : new RowOutcome.Written(Show(stamped), copies, isEnough, context) { Sums = stamped.Sums });
    }

    private static RowOutcome.TooFewCopies? TooFew(QuorumRecords gathered) =>
        gathered.IsEnough ? null : TooFew(gathered.Answered, gathered.Quorum);

    /// <summary>
    /// A write reads from at most a majority, but the error reports as many replicas as its w requires.
    /// </summary>
    private static RowOutcome.TooFewCopies? TooFewToWrite(QuorumRecords gathered, RowOptions options) =>
        gathered.IsEnough ? null : TooFew(gathered.Answered, options.QuorumOf(gathered.Quorum.All, isWrite: true));

    private static RowOutcome.TooFewCopies TooFew(int answered, Quorum quorum) =>
        new(answered, quorum.Needed, quorum.All.Copies);

    private static ShownRow Show(in Stamped stamped) =>
        stamped.Others == 0
            ? ShownRow.Of(stamped.Version!)
            : ShownRow.Of(stamped.Version!) with { Conflicts = stamped.Others };

    private VersionedWrite Begin(TableDefinition table, WantedWrite wanted, byte[] place)
    {
        var write = new VersionedWrite(table, wanted, parts.Clock, RecordReservation.MostItems(parts.Memory));
        if (wanted.Context is not { } context)
        {
            return write;
        }

        var read = table.Conflicts == ConflictRule.Merge ? ReadContext.Read(context, place) : null;
        return write with
        {
            Read = read,
            Replaced = table.Conflicts == ConflictRule.Merge
            ? read?.Seen
            : ContextToken.Read(context, place)
        };
    }

    /// <summary>
    /// Reads the row from a quorum, once there is memory for its records; null if the wait for memory times out.
    /// </summary>
    private async ValueTask<QuorumRecords?> GatherAsync(
        LocalCopy copy, byte[] place, RowOptions options, bool isWrite, RecordReservation share,
        CancellationToken cancellation)
    {
        while (await share.TakeAsync(cancellation).ConfigureAwait(false))
        {
            var gathered = await quorums.GatherAsync(copy, place, options, isWrite, share, cancellation)
                .ConfigureAwait(false);
            if (!share.IsTooSmall && share.TryCover(gathered.Merged.Length))
            {
                return gathered;
            }
        }

        return null;
    }

    /// <summary>Reads the row from all reachable replicas; null if the merged record is unreadable.</summary>
    private async ValueTask<RowVersions?> GatherAllAsync(
        LocalCopy copy, byte[] place, QuorumRecords gathered, RecordReservation share, CancellationToken cancellation)
    {
        var all = await quorums.GatherAsync(
            copy, place, new RowOptions(R: RowOptions.All, Sloppy: true), isWrite: false, share, cancellation)
            .ConfigureAwait(false);
        return CopyRecord.TryRead(CopyRecord.Merge(gathered.Merged, all.Merged));
    }

    /// <summary>Writes a row's new record to the replicas.</summary>
    /// <returns>The error if too few stored it; how many stored it; and whether that is the full quorum.</returns>
    private async ValueTask<(RowOutcome? Unconfirmed, CopyCount Copies, bool IsEnough)> SpreadAsync(
        Table table, byte[] place, ReadOnlyMemory<byte> record, QuorumRecords gathered, RowOptions options,
        CancellationToken cancellation)
    {
        var copy = parts.Own.Open();
var request = CopyRequest.Write(place, record, gathered.Generation);
        var spread = await quorums.SpreadAsync(copy, request, options, read: null, cancellation).ConfigureAwait(false);
        var quorum = spread.Quorum;
        if (spread.Having == 1 && quorum.All is { Own: >= 0, IsPlaced: false }
            && transition.IsWanted(parts.Gossip.Holders))
        {
            var having = await PassOnAsync(copy, request, cancellation).ConfigureAwait(false);
            spread = new Spread(quorum, having, having >= quorum.Needed);
        }

        if (spread.Having < quorum.All.Majority && parts.Tables.IsDropped(table.Created))
        {
            // The drop may be older than this write, and the replicas that accepted it may only be lagging.
            spread = new Spread(quorum, 0, IsReached: false);
        }

        var copies = new CopyCount(Math.Min(spread.Having + spread.StandIns, quorum.All.Copies), quorum.All.Copies)
        {
            StandIns = spread.StandIns,
        };
        var isEnough = spread.IsReached && gathered.Answered >= gathered.Quorum.Needed;
        return (spread.IsMet
            ? null
            : new RowOutcome.Unconfirmed(spread.Having, quorum.Needed, copies.Of), copies, isEnough);
    }

    /// <summary>
    /// Adds a version that is stamped with this replica's origin (its id in version vectors), and stores it locally
    /// before sending it. A stamp promises that its origin has all of its own earlier writes of the row. For the same
    /// reason, a learner keeps the rows that it writes.
    /// </summary>
    private async ValueTask<Stamped> AddVersionAsync(
        LocalCopy copy, byte[] place, QuorumRecords gathered, RowVersions known, VersionedWrite write,
        RowOptions options)
    {
        var stamped = new Stamped(TooFew(0, options.QuorumOf(gathered.Quorum.All, isWrite: true)));
        var told = write.Read is null || known.Merged is null ? gathered.Merged : CopyRecord.Encode(known);
        await copy.WriteAsync([new CopyWrite(place, kept =>
        {
            if (RefuseSuperseded(gathered, options) is { } superseded)
            {
                stamped = new Stamped(superseded);
            }
            else if (!parts.Gossip.IsPast(gathered.Generation))
            {
                var row = kept.Span.SequenceEqual(gathered.Merged.Span) ? known
                    : CopyRecord.TryRead(CopyRecord.Merge(kept, told)) ?? RowVersions.None;
                stamped = write.Add(row, OriginOf(copy, place), parts.Gossip.Facts.Floor);
            }

            return stamped.Refusal is null ? stamped.Record : kept;
        })]).ConfigureAwait(false);
        return stamped;
    }

    /// <summary>
    /// The origin for a new stamp. If this replica may have been rolled back, it uses a different one, or the write
    /// would claim to have seen writes that were lost. A majority read does not rule that out, because this replica is
    /// part of it. Each origin stays in the row forever, so no other case gets a new one.
    /// </summary>
    private ulong OriginOf(LocalCopy copy, byte[] place) =>
        copy.OriginOf(CopyKey.PartitionOf(place)) ^ (parts.Witnesses.MayBeSetBack ? _start : 0);

    /// <summary>
    /// Sends a write to a second replica. This node is about to lose its vote, so the write must not stay only on its
    /// disk.
    /// </summary>
    private async ValueTask<int> PassOnAsync(LocalCopy copy, CopyRequest request, CancellationToken cancellation)
    {
        var (_, having, _, _) = await quorums.SpreadAsync(
            copy, request, new RowOptions(W: 2, Sloppy: true), read: null, cancellation).ConfigureAwait(false);
        if (having < 2)
        {
            transition.Reset();
        }

        return Math.Max(having, 1);
    }

    /// <summary>
    /// Read repair: writes the merged record to the replicas that lack it. A majority read waits for that, so that no
    /// later read can return an older value.
    /// </summary>
    private async ValueTask<RowOutcome?> RepairAsync(LocalCopy copy, byte[] place, QuorumRecords gathered, CancellationToken cancellation)
    {
        if (gathered.AreEqual)
        {
            return null;
        }

        parts.Measures.ByReads.Add();
#if CHAOS
        if (StateMachine.Mutant.Is(StateMachine.Mutant.ReadWithoutWriteBack))
        {
            return null;
        }

#endif
        var mustWait = gathered.Quorum.Needed >= gathered.Quorum.All.Majority && !gathered.HasStrays;
        var write = CopyRequest.Write(place, gathered.Merged, gathered.Generation);
        var options = new RowOptions(Sloppy: gathered.Quorum.IsSloppy);
        var spread = await quorums.SpreadAsync(
            copy, write, options, gathered, mustWait ? cancellation : new CancellationToken(canceled: true))
            .ConfigureAwait(false);
        if (mustWait && !spread.IsMet && !cancellation.IsCancellationRequested)
        {
            spread = await quorums.SpreadAsync(copy, write.AwaitedByRead(), options, gathered, cancellation)
                .ConfigureAwait(false);
        }

        return mustWait && !spread.IsMet ? TooFew(spread.Having, spread.Quorum) : null;
    }

    private RowOutcome Show(Table table, byte[] place, ReadOnlyMemory<byte> record)
    {
        if (parts.Measures.Read(record) is not { } row)
        {
            return new RowOutcome.Unreadable();
        }

        var now = parts.Clock.Now;
        var live = ShownRow.Live(row, now);
        var latest = Tombstones.Latest(row.Seen);
        if (table.Definition.Conflicts == ConflictRule.Merge)
        {
            var context = ReadContext.Of(
                MergedCopy.At(row.Merged ?? MergedRow.None, now), table.Definition.Forms).Write(place);
            return live.Count == 0
                ? new RowOutcome.Absent(context) { Revision = latest }
                : new RowOutcome.Found(live[0], live, context);
        }

        return live.Count == 0
            ? new RowOutcome.Absent { Revision = latest }
            : new RowOutcome.Found(live[0], live, table.Definition.Conflicts.KeepsAll() ? ContextToken.Write(row.Seen, place) : "");
    }
}
