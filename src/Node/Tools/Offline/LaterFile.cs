using System.Globalization;
using RaftCluster.Node.Features.Backups;
using RaftCluster.Node.Features.Backups.Age;
using RaftCluster.Node.Features.Backups.Archive;

namespace RaftCluster.Node.Tools.Offline;

/// <summary>A backup that may have changes which came after a restore's target.</summary>
/// <param name="History">Its incarnation: <c>CLUSTER-CLUSTERID-eEPOCH</c>.</param>
/// <param name="Since">The revision that it builds on; null for a full backup.</param>
internal sealed record LaterFile(
    BackupInput Input,
    string History,
    long? Since,
    long Revision,
    DateTimeOffset CreatedAt
)
{
    public string Cluster => History[..History.LastIndexOf('-', History.LastIndexOf('-') - 1)];

    public int Epoch => EpochOf(History);

    public static int EpochOf(string history) =>
        int.TryParse(history.AsSpan(history.LastIndexOf('e') + 1), CultureInfo.InvariantCulture, out var epoch)
            ? epoch
            : 0;

    /// <summary>Finds them among files that were named one by one, and in the directories of those.</summary>
    public static List<LaterFile> Beside(
        List<string> named,
        long revision,
        DateTimeOffset time,
        BackupHeader restored,
        AgeIdentities identities,
        Action<string> warn
    )
    {
        List<LaterFile> found = [];
        List<string> errors = [];
        var paths = named.ConvertAll(Path.GetFullPath);
        foreach (var folder in paths.Select(Path.GetDirectoryName).Distinct().ToList())
        {
            Try(() => paths.AddRange(Directory.GetFiles(folder!).Where(MayBeLater)));
        }

        foreach (var input in paths.Distinct().Select(path => BackupInput.Of(path, identities)))
        {
            Try(() =>
            {
                var header = input.ReadHeader();
                if (!IsNamesake(header, restored))
                {
                    var history = BackupOwner.Of(header).History;
                    found.Add(new LaterFile(input, history, header.Since, header.Revision, header.CreatedAt));
                }
            });
        }

        if (errors is [var first, ..])
        {
            warn($"{errors.Count} files beside the backup can't be searched for later revocations, such as: {first}");
        }

        return found;

        bool MayBeLater(string path) =>
            ArchivedFile.Parse(path, history: "", bytes: 0) is { } scheduled
                ? scheduled.Revision >= revision || scheduled.CreatedAt > time || scheduled.Epoch > restored.Epoch
                : Path.GetExtension(path)
                    is BackupFormat.Suffix
                        or BackupFormat.SegmentSuffix
                        or BackupFormat.EncryptedSuffix;

        void Try(Action read)
        {
            try
            {
                read();
            }
            catch (Exception failed) when (failed is BackupException or IOException or UnauthorizedAccessException)
            {
                errors.Add(failed.Message);
            }
        }
    }

    // A cluster that has started again on empty disks has the same id. An early header may lack the other two marks.
    private static bool IsNamesake(BackupHeader one, BackupHeader other) =>
        (one.ClusterId, one.Epoch) == (other.ClusterId, other.Epoch)
        && (
            (one.HistoryId ?? other.HistoryId) != (other.HistoryId ?? one.HistoryId)
            || (one.FirstWriteTime != other.FirstWriteTime && one.FirstWriteTime != 0 && other.FirstWriteTime != 0)
        );
}
