using System.Globalization;

namespace RaftCluster.Node.Features.Backups.Archive;

/// <summary>
/// Names the marker: an empty file in a folder or bucket of backups that says which cluster writes there. A cluster
/// that starts again on empty disks has the same cluster id and epoch, and must not build on the earlier backups or
/// remove them. It does draw a new random history id, so the marker's name has that id. The backups have it too, but a
/// node may lack the key or the permission to read them.
/// </summary>
internal static class OwnerMarker
{
    public const string Prefix = "history-id-";

    public static string NameOf(ulong historyId) => Prefix + historyId.ToString("x16", CultureInfo.InvariantCulture);

    public static bool IsName(string name) =>
        name.StartsWith(Prefix, StringComparison.Ordinal)
        && name.Length == Prefix.Length + 16
        && name[Prefix.Length..].All(char.IsAsciiHexDigitLower);
}
