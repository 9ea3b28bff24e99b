using System.Globalization;
using System.Text;
using RaftCluster.Node.Consensus.Log.Disk;

namespace RaftCluster.Node.Features.Sites;

/// <summary>
/// The marker in a restored or recovered data folder by which an operator says that the new cluster replaces the site,
/// and is no copy for a test. It holds the new cluster's id, so it does not apply to a later recovery of that folder.
/// </summary>
internal static class SiteReplacement
{
    /// <summary>The switch of <c>backup restore</c> and <c>recover</c> that writes the marker.</summary>
    public const string Option = "--replace-site";

    private const string FileName = "replaces-site";

    public static void Confirm(string dataFolder, ulong clusterId) =>
        SmallFile.Replace(LocalDisk.Instance, Path.Combine(dataFolder, FileName), ContentOf(clusterId));

    public static bool IsConfirmed(string dataFolder, ulong clusterId)
    {
        var path = Path.Combine(dataFolder, FileName);
        return File.Exists(path) && File.ReadAllBytes(path).AsSpan().SequenceEqual(ContentOf(clusterId));
    }

    private static byte[] ContentOf(ulong clusterId) =>
        Encoding.ASCII.GetBytes(clusterId.ToString("x16", CultureInfo.InvariantCulture));
}
