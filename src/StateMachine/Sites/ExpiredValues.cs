using System.Collections.Immutable;
using RaftCluster.StateMachine.Versions;

namespace RaftCluster.StateMachine.Sites;

/// <summary>
/// Keeps the values of a shared row's expired writes in its record, until all sites have received those writes. Another
/// site may have kept the row alive, and needs them even if the history that had them is compacted.
/// </summary>
/// <remarks>
/// A record keeps the complete records that the row had just before it expired (<c>BeforeExpiry</c>). A site that has
/// missed one of them merges it first, as it would have if it had read the change log. So they add no rule to a merge,
/// and don't count when two records are compared.
/// <para>
/// Example: while the sites are partitioned, A patches a row as a2, and expires it at 10:05. B keeps a1 alive until
/// 10:09. The tombstone of a2 alone would replace a1. But B first merges the live a2, which gets the deadline 10:09 of
/// its lease, and so outlives that tombstone.
/// </para>
/// </remarks>
public static class ExpiredValues
{
    /// <summary>
    /// The earlier records in <paramref name="record"/> that have a write which is not in a version vector.
    /// </summary>
    public static ImmutableArray<ReadOnlyMemory<byte>> UnseenBy(SharedRecord record, VersionVector seen) =>
        record.BeforeExpiry.RemoveAll(earlier => SharedRecord.Read(earlier).LiveWrites.All(write => seen.Has(write)));

    /// <summary>About how many bytes a row's record would keep if the row expired; 0 if it has no deadline.</summary>
    internal static long LengthOf(IRowReader rows, string table, ReadOnlySpan<byte> key)
    {
        var revision = rows.Position.Revision;
        var record = rows.Get(SystemTables.Versions, SharedRows.RecordKeyOf(table, key), revision);
        return record is not null && SharedRecord.ExpiriesOf(record.Value.Span).StampsWithDeadline().Any()
            ? record.Value.Length + (long)(rows.Get(table, key, revision)?.Value.Length ?? 0)
            : 0;
    }

    /// <summary>Adds to a row's new record the earlier ones that have the values of its expired writes.</summary>
    /// <param name="before">The record that it replaces, with the row's value.</param>
    internal static SharedRecord Keep(SharedTables shared, SharedRecord after, SharedRecord before)
    {
        if (!shared.Rules.ErasesLate || after.Expiries.IsEmpty)
        {
            return after;
        }

        // The oldest record that has a write is kept for it. A write that has returned, or was replaced, needs none.
        var missing = ExpiredWrites.AllExpiredIn(after).ToHashSet();
        var kept = before.BeforeExpiry.RemoveAll(earlier => !Supplies(SharedRecord.Read(earlier)));
        if (Supplies(before))
        {
            kept = kept.Add(new SharedRecord(before.Key, before.Versions) { Expiries = before.Expiries }.ToArray());
        }

        return after with
        {
            BeforeExpiry = kept,
        };

        bool Supplies(SharedRecord record) => missing.Count > 0 && missing.RemoveWhere(record.LiveWrites.Contains) > 0;
    }
}
