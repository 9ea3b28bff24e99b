using System.Globalization;
using RaftCluster.Node.Features.Backups;
using RaftCluster.Node.Features.Backups.Archive;
using RaftCluster.Node.Features.Backups.S3;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Storage;

namespace RaftCluster.Node.Tools.Offline;

/// <summary>A backup that may have changes which came after a restore's target.</summary>
/// <param name="History">Its history: <c>CLUSTER-CLUSTERID-eEPOCH</c>.</param>
/// <param name="Since">The revision that it builds on; null for a full backup.</param>
internal sealed record LaterFile(
    BackupInput Input,
    string History,
    long? Since,
    long Revision,
    DateTimeOffset CreatedAt
)
{
    /// <summary>
    /// The random id that tells apart clusters with one <see cref="History"/>; null if it is not known.
    /// </summary>
    public string? HistoryId
    {
        get;
        init => field = value is null || History.Contains(value, StringComparison.Ordinal) ? null : value;
    }

    /// <inheritdoc cref="BackupHeader.Branch"/>
    public string? Branch { get; init; }

    /// <summary>
    /// The timelines of its branch. The files that continue one full backup share those of the newest, so that few
    /// headers are read.
    /// </summary>
    public required Lazy<Timelines> Timelines { get; init; }

    /// <summary>The time of its last log entry; null unless its header was read.</summary>
    public long? HistoryTime { get; init; }

    /// <summary>A cluster that has started again on old copies of its disks is another incarnation.</summary>
    public string Incarnation => NameOf(History, Branch);

    public string Cluster => History[..History.LastIndexOf('-', History.LastIndexOf('-') - 1)];

    public int Epoch => EpochOf(History);

    public static string IncarnationOf(BackupHeader header) => NameOf(BackupOwner.Of(header).History, header.Branch);

    /// <summary>The name of an incarnation without its branch.</summary>
    public static string HistoryOf(string incarnation) =>
        ArchivedFile.IsHistoryName(incarnation)
        || incarnation.LastIndexOf("-branch-", StringComparison.Ordinal) is not (> 0 and var end)
            ? incarnation
            : incarnation[..end];

    public static int EpochOf(string incarnation) =>
        int.TryParse(HistoryOf(incarnation).Split('e')[^1], CultureInfo.InvariantCulture, out var epoch) ? epoch : 0;

    /// <summary>Describes the files of a listing by their names.</summary>
    public static IEnumerable<LaterFile> Listed(
        IEnumerable<ArchivedFile> files,
        Func<ArchivedFile, BackupInput> inputOf
    )
    {
        foreach (var ofNode in files.GroupBy(file => (file.History, file.HistoryId, file.Prefix)))
        {
            // A node that was started on an old copy of its disk begins again with a full backup.
            Lazy<Timelines>? ofRun = null;
            foreach (var file in ofNode.OrderByDescending(file => (file.CreatedAt, !file.IsFull)))
            {
                var input = inputOf(file);
                var timelines = (file.IsFull ? null : ofRun) ?? new(() => TimelinesOf(input));
                ofRun = file.IsFull ? null : timelines;
                yield return new(input, file.History, file.Since, file.Revision, file.CreatedAt)
                {
                    HistoryId = file.HistoryId,
                    Timelines = timelines,
                };
            }
        }
    }

    /// <summary>Finds them by their headers, among files that no listing describes.</summary>
    public static List<LaterFile> Among(IEnumerable<BackupInput> inputs, BackupHeader restored, Action<string> warn)
    {
        List<LaterFile> found = [];
        List<string> errors = [];
        foreach (var input in inputs)
        {
            try
            {
                var header = input.ReadHeader();
                if (!IsNamesake(header, restored))
                {
                    var history = BackupOwner.Of(header).History;
                    found.Add(
                        new LaterFile(input, history, header.Since, header.Revision, header.CreatedAt)
                        {
                            HistoryId = header.HistoryId,
                            Branch = header.Branch,
                            HistoryTime = header.Time,
                            Timelines = new(header.Timelines),
                        }
                    );
                }
            }
            catch (Exception failed)
                when (failed is BackupException or S3RejectedException or IOException or UnauthorizedAccessException)
            {
                errors.AddRange(HasSuffix(input.Name) ? [failed.Message] : []);
            }
        }

        if (errors is [var first, ..])
        {
            warn($"{errors.Count} files beside the backup can't be searched for later revocations, such as: {first}");
        }

        return found;
    }

    public static bool HasSuffix(string path) =>
        Path.GetExtension(path) is BackupFormat.Suffix or BackupFormat.SegmentSuffix or BackupFormat.EncryptedSuffix;

    /// <summary>Whether a failure concerns only one file, unlike an outage of its bucket or disk.</summary>
    public static bool IsFaultOfFile(Exception failure) =>
        failure
            is BackupException
                or S3RejectedException
                or FileNotFoundException
                or UnauthorizedAccessException
                or StorageException { Fault: StorageFault.Corrupt };

    private static Timelines TimelinesOf(BackupInput input)
    {
        try
        {
            return input.ReadHeader().Timelines;
        }
        catch (Exception failed) when (IsFaultOfFile(failed))
        {
            // The search for revocations warns of it, if it needs that file.
            return new([], Revision: 0);
        }
    }

    private static string NameOf(string history, string? branch) =>
        branch is null ? history : $"{history}-{HistoryIds.OfBranch(branch)}";

    // A cluster that has started again on empty disks has the same id. An early header may lack the other two marks.
    private static bool IsNamesake(BackupHeader one, BackupHeader other) =>
        (one.ClusterId, one.Epoch) == (other.ClusterId, other.Epoch)
        && (
            (one.HistoryId ?? other.HistoryId) != (other.HistoryId ?? one.HistoryId)
            || (one.FirstWriteTime != other.FirstWriteTime && one.FirstWriteTime != 0 && other.FirstWriteTime != 0)
        );
}
