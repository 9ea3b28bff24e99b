using System.Globalization;
using RaftCluster.Node.Features.Backups;
using RaftCluster.Node.Features.Backups.Archive;
using RaftCluster.Node.Features.Backups.S3;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Storage;

namespace RaftCluster.Node.Tools.Offline;

/// <summary>The cluster whose rows are restored or recovered, as the headers of its backups name it.</summary>
/// <param name="HistoryId">Null if it is not known.</param>
/// <param name="FirstWriteTime">0 if it is not known.</param>
internal sealed record Incarnation(BackupOwner Owner, string? HistoryId, string? Branch = null, long FirstWriteTime = 0)
{
    public string History => Owner.History;

    public static Incarnation Of(BackupHeader header) =>
        new(BackupOwner.Of(header), header.HistoryId, header.Branch, header.FirstWriteTime);

    /// <summary>Whether a backup has the same name only because a cluster has started again on empty disks.</summary>
    public bool IsNamesake(BackupHeader other) =>
        BackupOwner.Of(other).History == History
        && (
            (HistoryId ?? other.HistoryId) != (other.HistoryId ?? HistoryId)
            || (FirstWriteTime != other.FirstWriteTime && FirstWriteTime != 0 && other.FirstWriteTime != 0)
        );
}

/// <summary>A backup that may have changes which the restored rows lack.</summary>
/// <param name="History">Its incarnation: <c>CLUSTER-CLUSTERID-eEPOCH</c>.</param>
/// <param name="Since">The revision that it builds on; null for a full backup.</param>
/// <param name="Timelines">Those that lead up to its revision. Asking for them may read a header.</param>
internal sealed record LaterFile(
    BackupInput Input,
    string History,
    long? Since,
    long Revision,
    DateTimeOffset CreatedAt,
    Lazy<Timelines> Timelines
)
{
    /// <inheritdoc cref="BackupHeader.Branch"/>
    public string? Branch { get; init; }

    /// <summary>The time of its last log entry; null unless its header was read.</summary>
    public long? HistoryTime { get; init; }

    public string Cluster => History[..History.LastIndexOf('-', History.LastIndexOf('-') - 1)];

    public int Epoch => int.TryParse(History.Split('e')[^1], CultureInfo.InvariantCulture, out var epoch) ? epoch : 0;

    public Reach ReachWith(Timelines timelines) => new(History, Branch, timelines);

    public static LaterFile Of(BackupInput input, BackupHeader header) =>
        new(
            input,
            BackupOwner.Of(header).History,
            header.Since,
            header.Revision,
            header.CreatedAt,
            new(header.Timelines)
        )
        {
            Branch = header.Branch,
            HistoryTime = header.Time,
        };

    /// <summary>Describes the files of a listing by their names.</summary>
    public static IEnumerable<LaterFile> Listed(
        IEnumerable<ArchivedFile> files,
        Func<ArchivedFile, BackupInput> inputOf
    )
    {
        foreach (var ofNode in files.GroupBy(file => (file.History, file.HistoryId, file.Prefix)))
        {
            // A node that was started on an old copy of its disk begins again with a full backup. So of the thousands
            // of files between two full backups, the newest one's header serves for all that it reaches back to.
            Lazy<Timelines>? ofRun = null;
            foreach (var file in ofNode.OrderByDescending(file => (file.CreatedAt, !file.IsFull)))
            {
                var input = inputOf(file);
                var newest = (file.IsFull ? null : ofRun) ?? new(() => TimelinesOf(input));
                ofRun = file.IsFull ? null : newest;
                var timelines = new Lazy<Timelines>(() =>
                {
                    var serves = newest.Value.Listed.IsEmpty || newest.Value.At(file.Revision).Timeline != 0;
                    return (serves ? newest.Value : TimelinesOf(input)) with { Revision = file.Revision };
                });
                yield return new(input, file.History, file.Since, file.Revision, file.CreatedAt, timelines);
            }
        }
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
}
