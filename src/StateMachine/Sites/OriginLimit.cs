using System.Text;

namespace RaftCluster.StateMachine.Sites;

/// <summary>Limits how many origins (writer ids) the version vector of a shared row can collect.</summary>
/// <remarks>
/// After each restart of its whole cluster, a site writes under a new spare origin until it has caught up with the
/// other sites. Its <see cref="EndedOrigins"/> leave a row only after the sites have met. So a row whose vector is full
/// takes no further spare origin, and can be written again once the site has returned to its usual one.
/// </remarks>
internal static class OriginLimit
{
    /// <summary>
    /// The number of origins from which a vector is full. A record counts the parts of a sum in 16 bits, and must hold
    /// two for each origin when eight sites merge their full rows.
    /// </summary>
    public const int MaxOrigins = 4000;

    /// <summary>The limit before version 4 of the merge rules, whose log entries must keep their effect.</summary>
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
        var limit = shared.UsesRulesV4 ? MaxOrigins : MaxOriginsWithoutFolds;
        if (seen.HasOrigin(shared.OriginIn(table)) || seen.Origins.Length < limit)
        {
            return null;
        }

        return $"row '{Encoding.UTF8.GetString(key)}' of {table.Name} has reached the limit of {limit} origins, "
            + "so after a restart this site writes it only once it has heard all other sites; nothing changed";
    }
}
