using RaftCluster.StateMachine.Versions;
using RaftCluster.StateMachine.Versions.Merging;

namespace RaftCluster.StateMachine.Sites;

/// <summary>
/// Revives the writes of a shared row that expired at one site while another site kept the row alive.
/// </summary>
/// <remarks>
/// Expiry removes a write: in a merged row it is a delete, and in other rows an expired version yields to any other.
/// But the record still lists the deadlines at which those writes expired, and a write returns if another site has a
/// later deadline for it. A write that a record has seen and does not list is removed for good, which wins every merge.
/// So sites that keep no such lists converge to the same rows.
/// </remarks>
internal static class ExpiredWrites
{
    /// <summary>
    /// Each outage can add one to a row that stays alive. Dropping one only removes that write for good.
    /// </summary>
    private const int MaximumListed = 16;

    /// <summary>The expired writes that a record lists.</summary>
    public static IEnumerable<Stamp> Of(SharedRecord record) =>
        CanList(record.Versions) ? record.Expiries.Timed().Where(stamp => !Has(record.Versions, stamp)) : [];

    /// <summary>A record's row, with the expired writes that another record has kept alive.</summary>
    public static RowVersions Revive(SharedRecord record, SharedRecord other)
    {
        var mine = record.Versions;
        var theirs = other.Versions;
        if (record.Expiries.IsEmpty)
        {
            return mine;
        }

        var renewed = Of(record)
            .Where(stamp =>
                other.Expiries.Of(stamp) is { IsTimed: true } later
                && later.Deadline > record.Expiries.Of(stamp).Deadline
            )
            .ToList();
        if (mine.Merged is null && theirs.Merged is null)
        {
            var versions = theirs.Versions.Where(version => !version.IsDelete && renewed.Contains(version.Stamp));
            return renewed.Count == 0 ? mine : RowVersions.Of(mine.Seen, mine.Versions.Concat(versions));
        }

        if (mine.Merged is not { } row || theirs.Merged is not { IsBranched: true } alive)
        {
            return mine;
        }

        var branches = alive.Branches.Where(branch => renewed.Contains(branch.Stamp)).ToList();
        return branches.Count == 0
            ? mine
            : RowVersions.Of(MergedRow.Of(row.Seen, row.Last, row.Branches.Concat(branches), row.Sums));
    }

    /// <summary>Lists the writes that are expired after two records were merged.</summary>
    /// <param name="expiries">The expiries of the merged row.</param>
    /// <param name="merged">The merged row.</param>
    /// <param name="one">One record.</param>
    /// <param name="other">The other one.</param>
    public static Expiries AfterMerge(Expiries expiries, RowVersions merged, SharedRecord one, SharedRecord other)
    {
        if (one.Expiries.IsEmpty && other.Expiries.IsEmpty)
        {
            return expiries;
        }

        var expired = Ended(one)
            .Union(Ended(other))
            .Where(stamp => !Has(merged, stamp) && !HasRemoved(one, stamp) && !HasRemoved(other, stamp));
        return List(expiries, expired, one.Expiries.With(other.Expiries));
    }

    /// <summary>Carries the listed writes over a local write. A delete or a new row has none.</summary>
    public static Expiries AfterWrite(Expiries expiries, RowVersions written, SharedRecord before) =>
        written.Newest is { IsDelete: false } && before.Versions.Newest is { IsDelete: false }
            ? List(expiries, Of(before), before.Expiries)
            : expiries;

    /// <summary>Lists the writes of a row that have just expired.</summary>
    public static Expiries AfterEnd(Expiries expiries, SharedRecord before) =>
        CanList(before.Versions) ? List(expiries, before.Expiries.Timed(), before.Expiries) : expiries;

    private static bool CanList(RowVersions row) => row.Merged is null or { IsBranched: true };

    private static bool Has(RowVersions row, Stamp write) =>
        row.Merged?.Writes.Contains(write) ?? row.Versions.Any(version => version.Stamp == write);

    /// <summary>The listed writes, plus an expired version that remains as the row's tombstone.</summary>
    private static IEnumerable<Stamp> Ended(SharedRecord record) =>
        record.Versions is { Merged: null, Versions: [{ IsDelete: true } last] }
        && record.Expiries.Of(last.Stamp).IsTimed
            ? Of(record).Append(last.Stamp)
            : Of(record);

    private static bool HasRemoved(SharedRecord record, Stamp write) =>
        record.Versions.Seen.Has(write) && record.Expiries.Of(write).IsNever;

    private static Expiries List(Expiries expiries, IEnumerable<Stamp> writes, Expiries deadlines) =>
        writes.Order().TakeLast(MaximumListed).Aggregate(expiries, (all, one) => all.With(one, deadlines.Of(one)));
}
