using RaftCluster.Node.Core.Tables;
using RaftCluster.StateMachine.Copies;

namespace RaftCluster.Node.Replication.Leaderless;

/// <content>Moving a row's expiry.</content>
internal sealed partial class LeaderlessRows
{
    /// <summary>Changes when a row expires, without writing a value.</summary>
    /// <param name="table">Its table.</param>
    /// <param name="key">Its key.</param>
    /// <param name="ttlMs">The new TTL, from now; 0 for no expiry.</param>
    /// <param name="options">The quorum options.</param>
    /// <param name="repetition">What the client reports about earlier attempts; null if it reports nothing.</param>
    /// <param name="cancellation">Cancels the wait.</param>
    public async ValueTask<RowOutcome> MoveExpiryAsync(
        Table table, byte[] key, long ttlMs, RowOptions options, Repetition? repetition,
        CancellationToken cancellation)
    {
        var arrivedAt = parts.Time.GetTimestamp();
        var place = Partitions.PlaceOf(table, key);
var copy = await parts.OpenAsync(table, cancellation).ConfigureAwait(false);
        if ((parts.Check(table, options)
            ?? (parts.Options.IsDiskLow() ? new RowOutcome.DiskLow() : null)) is { } wrong)
        {
            return parts.Measures.Count(wrong);
        }

        options = options.In(table);
        repetition = await _repeats.RunAsync(table.Name, place, repetition, options, arrivedAt, cancellation)
            .ConfigureAwait(false);
        using var share = new RecordReservation(parts.Memory, table.Definition.Conflicts, copy.LengthOf(place));
        if (await GatherAsync(copy, place, options, isWrite: true, share, cancellation).ConfigureAwait(false)
            is not { } gathered)
        {
            return parts.Measures.Count(new RowOutcome.Busy());
        }

        var row = parts.Measures.Read(gathered.Merged);
var now = parts.Clock.Now;
        var refusal = parts.RefuseDropped(table) ?? RefuseSuperseded(gathered, options);
        refusal ??= TooFewToWrite(gathered, options);
        if (refusal is not null)
        {
            return parts.Measures.Count(refusal);
        }

        if (row is null || ShownRow.Live(row, now).Count == 0)
        {
            var missing = row is null ? (RowOutcome)new RowOutcome.Unreadable() : new RowOutcome.Absent();
            return parts.Measures.Count(
                await RepairAsync(copy, place, gathered, cancellation).ConfigureAwait(false) ?? missing);
        }

        if (repetition?.MayBeOvertaken(row, gathered.Merged.Span, parts.Clock, parts.Gossip.Facts.Floor) == true)
        {
            return parts.Measures.Count(RefuseRepeat(table.Definition, repetition, row));
        }

        var record = ExpiryMove.Make(table.Definition.Conflicts, row, ttlMs, parts.Clock, now);
        var (unconfirmed, copies, isEnough) = await SpreadAsync(table, place, record, gathered, options, cancellation)
            .ConfigureAwait(false);
        var moved = ShownRow.Live(CopyRecord.Read(record), now)[0];
        return parts.Measures.Count(
            unconfirmed ?? new RowOutcome.Written(moved, copies, isEnough, Context: null) { IsMove = true });
    }
}
