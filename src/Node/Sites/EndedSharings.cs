using System.Text;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Sites;

/// <summary>
/// The sharings that other sites have ended: tombstones of whole tables. A site that goes back in time shares such a
/// table again, and its rows would merge into a later table of that name. They stay, since a backup has no age limit.
/// </summary>
internal static class EndedSharings
{
    /// <summary>Notes that the other site has ended the sharing of a copy.</summary>
    public static Operation ToPut(CopiedTable copy) => new Operation.Put(
        SystemTables.Ended, KeyOf(copy.Table, copy.There), "{}"u8.ToArray(), SystemTables.ContentType);

    /// <summary>Whether the sharing with a base origin has ended.</summary>
    public static bool Has(IRowReader rows, string table, ulong origin) =>
        rows.Get(SystemTables.Ended, KeyOf(table, origin), rows.Position.Revision) is not null;

    /// <summary>The base origins under which a site has shared tables of a name, and ended that.</summary>
    public static IEnumerable<ulong> Of(IRowReader rows, string table, string site)
    {
        var prefix = Encoding.UTF8.GetBytes($"{table}/");
        return rows.Range(SystemTables.Ended, KeyRange.Prefix(prefix), rows.Position.Revision)
            .Select(row => SiteIds.Read(Encoding.UTF8.GetString(row.Key.Span[prefix.Length..])) ?? 0)
            .Where(origin => SiteIds.IsOf(origin, site));
    }

    private static byte[] KeyOf(string table, ulong origin) =>
        Encoding.UTF8.GetBytes($"{table}/{SiteIds.Text(origin)}");
}
