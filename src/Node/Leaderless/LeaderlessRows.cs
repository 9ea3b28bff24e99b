using RaftCluster.Node.Tables;
using RaftCluster.StateMachine.Copies;
using RaftCluster.StateMachine.Versions;
using RaftCluster.StateMachine.Versions.Merging;

namespace RaftCluster.Node.Leaderless;

/// <summary>
/// Reads and writes single rows of leaderless tables through quorums. A write asks copies for the newest stamp first, and takes a later one;
/// a read that finds copies unequal has the newest version kept by a majority before it answers. So with majorities each row is
/// linearizable, whatever the clocks say.
/// </summary>
internal sealed partial class LeaderlessRows(CopyParts parts, Quorums quorums, Transition transition)
{
    private readonly ulong _start = (ulong)parts.Options.Machine.NextId();
    private readonly RepeatAnnouncement _repeats = new(parts);

    /// <summary>The most versions of a row that writes may make.</summary>
    public const int MostVersions = 32;

    /// <summary>Reads a row.</summary>
    public async ValueTask<RowOutcome> ReadAsync(
        Table table, byte[] key, RowOptions options, CancellationToken cancellation)
    {
        var (place, copy) =
            (Partitions.PlaceOf(table, key), await parts.OpenAsync(table, cancellation).ConfigureAwait(false));
        var all = parts.Gossip.Holders;
        if (parts.Check(table, options) is { } beyond)
        {
            return parts.Measures.Count(beyond);
        }

        // A leaving voter may be the last to hear that it has lost its vote, and gets no more writes.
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
    /// <param name="wanted">What is to become of it.</param>
    /// <param name="options">The copies that it must reach.</param>
    /// <param name="cancellation">Ends the wait.</param>
    public async ValueTask<RowOutcome> WriteAsync(
        Table table, byte[] key, WantedWrite wanted, RowOptions options, CancellationToken cancellation)
    {
        var arrivedAt = wanted.ArrivedAt ?? parts.Time.GetTimestamp();
        var (place, copy) =
            (Partitions.PlaceOf(table, key), await parts.OpenAsync(table, cancellation).ConfigureAwait(false));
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

        // A write that is held up from here on must lose to those that overtake it.
        write = write with { BeganAt = parts.Clock.Now };
        var stated = table.Definition.Conflicts == ConflictRule.Merge ? wanted.MergedLength : 0;
        using var share = new RecordReservation(
            parts.Memory, table.Definition.Conflicts, copy.LengthOf(place) + stated);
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
            // Steps build on the row. Defaults in its place would reset its sums unsaid.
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
            // As a read: nobody may find the row after this. A tombstone is needed if a copy that was not asked or a
            // lost disk may have the row, or if it has expired by this clock, which may be fast.
            return parts.Measures.Count(await RepairAsync(copy, place, gathered, cancellation).ConfigureAwait(false) ?? new RowOutcome.Absent());
        }

        var stamped = table.Definition.Conflicts == ConflictRule.Newest
            ? write.Replace(row, copy.Origin, parts.Gossip.Facts.Floor)
            : await AddVersionAsync(copy, place, gathered, row, write, options).ConfigureAwait(false);
        if (stamped.Refusal is not null)
        {
            return parts.Measures.Count(stamped.Refusal);
        }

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

    /// <summary>A write asks no more than a majority at first, but it needs as many copies as its w says.</summary>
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

    /// <summary>Asks the copies once there is memory for their records; null when there was none in time.</summary>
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

    /// <summary>The row with what all copies within reach have; null when it can't be read.</summary>
    private async ValueTask<RowVersions?> GatherAllAsync(
        LocalCopy copy, byte[] place, QuorumRecords gathered, RecordReservation share, CancellationToken cancellation)
    {
        var all = await quorums.GatherAsync(
            copy, place, new RowOptions(R: RowOptions.All, Sloppy: true), isWrite: false, share, cancellation)
            .ConfigureAwait(false);
        return CopyRecord.TryRead(CopyRecord.Merge(gathered.Merged, all.Merged));
    }

    /// <summary>Has the copies keep a row's new record.</summary>
    /// <returns>The outcome if too few have it; the disks that have it; and whether those are as many as were asked
    /// for.</returns>
    private async ValueTask<(RowOutcome? Unconfirmed, CopyCount Copies, bool IsEnough)> SpreadAsync(
        Table table, byte[] place, ReadOnlyMemory<byte> record, QuorumRecords gathered, RowOptions options,
        CancellationToken cancellation)
    {
        var (copy, request) = (parts.Own.Open(), CopyRequest.Write(place, record, gathered.Generation));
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
            // The drop may be older than this write, and the copies that took it only lag.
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
    /// Stamps a write with this copy's id, and has it on this disk before others hear of it: a stamp says that all earlier writes of the row
    /// with that id were seen. A learner keeps the rows that it writes for the same reason.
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
    /// Under the id of a copy that was set back, a write would claim to have seen what the copy has lost. A majority
    /// does not rule that out, since this copy is part of it. Each id stays in the row for good, so no other case gets
    /// a new one.
    /// </summary>
    private ulong OriginOf(LocalCopy copy, byte[] place) =>
        copy.OriginOf(CopyKey.PartitionOf(place)) ^ (parts.Witnesses.MayBeSetBack ? _start : 0);

    /// <summary>This node is about to lose its vote, so a write must not stay on its disk alone.</summary>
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

    /// <summary>Read repair: has what was found kept by those that lack it, before the answer if a later read must not show less.</summary>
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
