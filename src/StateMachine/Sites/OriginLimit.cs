using System.Text;

namespace RaftCluster.StateMachine.Sites;

/// <summary>Limits how many origins (writer ids) the version vector of a shared row can collect.</summary>
/// <remarks>
/// After each restart of its whole cluster, a site writes under a new, temporary origin (a spare one) until it has
/// caught up with the other sites. Old origins are removed from a row only once all sites have confirmed that
/// (<see cref="EndedOrigins"/>). So a site that keeps restarting while another is away adds one origin each time. Once
/// a row's vector is full, writes under a further spare origin are rejected, until the site has caught up.
/// </remarks>
internal static class OriginLimit
{
    /// <summary>
    /// The number of origins from which a vector is full. A sum column stores up to two amounts for each origin, and
    /// their count has 16 bits. Eight sites with full rows merge to 8 × 4,000 × 2 = 64,000, which still fits.
    /// </summary>
    public const int MaxOrigins = 4000;

    /// <summary>The limit of a site that does not fold origins.</summary>
    public const int MaxOriginsWithoutFolds = 400;

    /// <summary>Why this site may not write a row under its present origin; null if it may.</summary>
    public static string? Reject(Overlay rows, SharedTables shared, SharedTable table, ReadOnlySpan<byte> key)
    {
        if (!shared.UsesSpareOrigin)
        {
            return null;
        }

        var record = rows.Find(SystemTables.Versions, SharedRows.RecordKeyOf(table.Name, key));
        var seen = record is null ? table.SeenByNewRow(rows, shared) : SharedRecord.Read(record.Value).Versions.Seen;
        var limit = shared.Rules.FoldsOrigins ? MaxOrigins : MaxOriginsWithoutFolds;
        if (seen.HasOrigin(shared.OriginIn(table)) || seen.Origins.Length < limit)
        {
            return null;
        }

        return $"row '{Encoding.UTF8.GetString(key)}' of {table.Name} has reached the limit of {limit} origins "
            + "(writer ids), so after a restart this site can write it only after it has caught up with all "
            + "other sites; nothing changed";
    }
}
