using System.Text;

namespace RaftCluster.StateMachine.Sites;

/// <summary>Limits how many origins (writer ids) the version vector of a shared row can collect.</summary>
/// <remarks>
/// After each restart of its whole cluster, a site writes under a new spare origin until it has caught up with the
/// other sites. Every origin that writes a row stays in the row's vector. So a row whose vector is full takes no
/// further spare origin, and can be written again once the site has returned to its usual one.
/// </remarks>
internal static class OriginLimit
{
    /// <summary>The number of origins from which a vector is full.</summary>
    public const int MaxOrigins = 400;

    /// <summary>Why this site may not write a row under its present origin; null if it may.</summary>
    public static string? Reject(Overlay rows, SharedTables shared, SharedTable table, ReadOnlySpan<byte> key)
    {
        if (!shared.UsesSpareOrigin)
        {
            return null;
        }

        // A row without a record starts with the vector of the table's forgotten tombstones.
        var record = rows.Find(SystemTables.Versions, SharedRows.RecordKeyOf(table.Name, key));
        var seen = record is null ? table.Forgotten(rows) : SharedRecord.Read(record.Value).Versions.Seen;
        if (seen.HasOrigin(shared.OriginIn(table)) || seen.Origins.Length < MaxOrigins)
        {
            return null;
        }

        return $"row '{Encoding.UTF8.GetString(key)}' of {table.Name} has reached the limit of {MaxOrigins} origins, "
            + "so after a restart this site writes it only once it has heard all other sites; nothing changed";
    }
}
