using System.Collections.Immutable;
using System.Text.Json;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Features.Sites;

/// <summary>
/// Step 4 of the protection against rolled-back disks: spreads the news of restarts to all sites. It is the list of
/// recent <see cref="OriginReturn"/>s of all sites, stored in the row <c>$returns</c> of <c>$sites</c>. A return
/// records that a restarted site has gone back to its usual origin (writer id), and from which revision it had started.
/// That site may later be started on another copy of its disks, with writes that the first start lacked. Those disks
/// know nothing of the return, so only the other sites' lists can warn it that a merge could discard these writes (the
/// last step, in <see cref="SiteRollbackDetector"/>).
/// <para>
/// Sites pass the list on in the head of their replication responses, and the receiver stores it before it applies any
/// change. So a site that has a write from after a return also knows that return, even if both came through a third
/// site.
/// </para>
/// </summary>
/// <param name="All">Oldest first.</param>
/// <param name="Revision">The row's revision; 0 if there is none.</param>
internal sealed record KnownReturns(ImmutableArray<OriginReturn> All, long Revision)
{
    public const int MaxPerOrigin = 64;

    /// <summary>The limit for all origins together. Only origins that have long ended can fill it.</summary>
    private const int MaxCount = 16 * MaxPerOrigin;

    /// <summary>The row's key, which is no valid site name.</summary>
    private static ReadOnlySpan<byte> Key => "$returns"u8;

    public static KnownReturns Read(IRowReader rows) =>
        rows.Get(SystemTables.Sites, Key, rows.Position.Revision) is { } row
            ? new KnownReturns(Parse(row), row.Revision)
            : new KnownReturns([], Revision: 0);

    /// <summary>The list to send to another site; null if it last changed before the revision <c>from</c>.</summary>
    public static ImmutableArray<OriginReturn>? ReadIfChanged(IRowReader rows, long from) =>
        rows.Get(SystemTables.Sites, Key, rows.Position.Revision) is { } row && row.Revision >= from
            ? Parse(row)
            : null;

    /// <summary>
    /// Adds returns, and drops the oldest beyond the limits. All sites sort them alike, and so drop the same ones.
    /// Otherwise a dropped one would keep coming back from another site.
    /// </summary>
    public KnownReturns With(IEnumerable<OriginReturn> returns)
    {
        var ofEachOrigin = InOrder(All.Union(returns))
            .GroupBy(static one => one.Origin)
            .SelectMany(static same => same.TakeLast(MaxPerOrigin));
        return this with { All = [.. InOrder(ofEachOrigin).TakeLast(MaxCount)] };

        static IEnumerable<OriginReturn> InOrder(IEnumerable<OriginReturn> all) =>
            all.OrderBy(static one => one.Time)
                .ThenBy(static one => one.Origin)
                .ThenBy(static one => one.Before.Revision);
    }

    /// <summary>
    /// Whether a return is the oldest in a full list of its origin, so that earlier ones may have been dropped.
    /// </summary>
    public bool MayLackEarlier(OriginReturn one) =>
        All.Where(other => other.Origin == one.Origin).ToList() is { Count: MaxPerOrigin } same && same[0] == one;

    /// <summary>
    /// Extends a transaction so that it also writes the list, and fails if the list's row was written since it was
    /// read.
    /// </summary>
    public Transaction AddTo(Transaction transaction)
    {
        var key = Key.ToArray();
        var unchanged = Condition.OnNumber(
            SystemTables.Sites,
            key,
            ConditionSubject.Revision,
            Comparison.Equal,
            Revision
        );
        var list = JsonSerializer.SerializeToUtf8Bytes(All, SiteJson.Default.OriginReturns);
        Operation put = new Operation.Put(SystemTables.Sites, key, list, SystemTables.ContentType);
        return transaction with { If = [.. transaction.If, unchanged], Then = [.. transaction.Then, put] };
    }

    private static ImmutableArray<OriginReturn> Parse(Row row) =>
        JsonSerializer.Deserialize(row.Value.Span, SiteJson.Default.OriginReturns);
}
