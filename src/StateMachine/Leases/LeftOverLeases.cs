using System.Buffers.Binary;

namespace RaftCluster.StateMachine.Leases;

/// <summary>
/// The drop of a large table does not visit its rows, so their implicit leases stay in
/// <see cref="SystemTables.Leases"/> until the leader has removed them. Such a lease is left over. It counts as ended,
/// and so never gets a row again. A note names the drop meanwhile, so that nothing is searched at other times.
/// </summary>
public static class LeftOverLeases
{
    internal static ReadOnlySpan<byte> Note => "left-over"u8;

    /// <summary>The revision of the newest drop whose leases may still be stored; 0 for none.</summary>
    public static long DropOf(IRowReader view) =>
        view.ReadNote(Note) is { Length: sizeof(long) } note ? BinaryPrimitives.ReadInt64LittleEndian(note) : 0;

    /// <summary>Returns a test for rows of <see cref="SystemTables.Leases"/>, which is true for those left over.</summary>
    public static Func<Row, bool> In(IRowReader view)
    {
        var drop = DropOf(view);
        return lease => MayBe(lease, drop) && !view.RowsOfLease(LeaseRecord.IdOf(lease.Key.Span)).Any();
    }

    /// <summary>Whether a lease was left over before this transaction.</summary>
    internal static bool Has(Overlay rows, long id) =>
        rows.LeftOverDrop > 0
        && rows.Find(SystemTables.Leases, LeaseRecord.KeyOf(id)) is { } lease
        && MayBe(lease, rows.LeftOverDrop)
        && rows.Lists.WasEmpty(id);

    private static bool MayBe(Row lease, long drop) => lease.Created < drop && LeaseRecord.IsImplicit(lease.Value.Span);
}
