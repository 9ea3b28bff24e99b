using System.Globalization;

namespace RaftCluster.Node.Core.Backups.Archive;

/// <summary>
/// An empty file in a history's folder, whose name has the history id of the cluster that writes there. A cluster that
/// starts again on empty disks has the same cluster id, but another history id. A node can't find that in the backups
/// themselves, because it may lack the key or the permission to read them.
/// </summary>
internal static class OwnerMarker
{
    /// <summary>The start of its name.</summary>
    public const string Prefix = "history-id-";

    /// <summary>The name for a history id.</summary>
    public static string NameOf(ulong historyId) => Prefix + historyId.ToString("x16", CultureInfo.InvariantCulture);

    /// <summary>Whether a file's name is that of a marker.</summary>
    public static bool IsName(string name) =>
        name.StartsWith(Prefix, StringComparison.Ordinal)
        && name.Length == Prefix.Length + 16
        && name[Prefix.Length..].All(char.IsAsciiHexDigitLower);
}
