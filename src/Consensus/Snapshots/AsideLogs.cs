using System.Buffers.Binary;
using RaftCluster.Node.Consensus.Log;
using RaftCluster.Node.Consensus.Log.Disk;
using RaftCluster.Node.Consensus.Transport;

namespace RaftCluster.Node.Consensus.Snapshots;

/// <summary>
/// The folders into which rebuilds have moved a node's log. Until a rebuild has ended, they may have the only copy of
/// acknowledged writes, and <c>raftctl recover</c> reads them.
/// </summary>
/// <remarks>
/// A small file there says where the log ended, if that is certain. Raft's voters need to know no more of their logs,
/// so the node can go on voting, and one sound member can rebuild all others.
/// </remarks>
internal sealed class AsideLogs(IDisk disk, string data)
{
    private const string EndName = "end";

    // The term, the index and a checksum.
    private const int EndBytes = 3 * sizeof(long);

    /// <summary>Their full paths.</summary>
    public List<string> Folders =>
        [
            .. disk.ListFolders(data)
                .Where(name => StoreFolders.IsOwnName(name, StoreFolders.AsidePrefix))
                .Order(StringComparer.Ordinal)
                .Select(name => Path.Combine(data, name)),
        ];

    public bool HasVote => !LogFolder.IsGone(disk, data) && disk.List(InUse).Contains(LogFolder.Vote);

    public bool HasLogAndVote => HasVote && LogFolder.Segments(disk, InUse).Count > 0;

    private string InUse => Path.Combine(data, LogFolder.Name);

    /// <summary>The last entry of the log in use, which may be damaged; null unless that is certain.</summary>
    public LogMark? FindEnd() =>
        HasLogAndVote
        && SyncMarker.Read(disk, data) is { } synced
        && LogRemains.Read(disk, InUse) is var remains
        && remains.Reaches(synced)
            ? new LogMark(remains.Last.Term, remains.Last.Index)
            : null;

    /// <summary>Moves a log's segments into a folder, or resumes that after a crash.</summary>
    /// <param name="end">The last entry that the node can have acknowledged; null if that is unknown.</param>
    public void Add(string log, string folder, LogMark? end)
    {
        ForgetEnd();
        var segments = LogFolder.Segments(disk, log);
        if (segments.Count == 0 && !Folders.Contains(folder))
        {
            return;
        }

        disk.CreateFolder(folder);

        // Move the newest first, so that a crash leaves a log without its end, never one with a gap.
        foreach (var name in segments.AsEnumerable().Reverse().Select(LogFolder.SegmentName))
        {
            disk.Rename(Path.Combine(log, name), Path.Combine(folder, name));
        }

        disk.SyncFolder(folder);
        disk.SyncFolder(log);
        if (end is { } mark)
        {
            Span<byte> bytes = stackalloc byte[EndBytes];
            BinaryPrimitives.WriteInt64LittleEndian(bytes, mark.Term);
            BinaryPrimitives.WriteInt64LittleEndian(bytes[sizeof(long)..], mark.Index);
            SmallFile.WriteChecksum(bytes);
            SmallFile.Replace(disk, Path.Combine(folder, EndName), bytes);
        }
    }

    /// <summary>The end that the last <see cref="Add"/> has recorded; null for none.</summary>
    public LogMark? ReadEnd() =>
        Folders.Select(folder => SmallFile.Read(disk, Path.Combine(folder, EndName))).OfType<byte[]>().ToList()
            is [{ Length: EndBytes } bytes]
        && SmallFile.HasValidChecksum(bytes)
            ? new LogMark(
                Term: BinaryPrimitives.ReadInt64LittleEndian(bytes),
                Index: BinaryPrimitives.ReadInt64LittleEndian(bytes.AsSpan(sizeof(long)))
            )
            : null;

    /// <summary>Removes the recorded end, when the node loses entries that it has acknowledged since.</summary>
    public void ForgetEnd()
    {
        foreach (var folder in Folders.Where(folder => disk.List(folder).Contains(EndName)))
        {
            disk.Delete(Path.Combine(folder, EndName));
            disk.SyncFolder(folder);
        }
    }

    /// <param name="onlyEmpty">Whether to keep each log that has, or may have had, an entry.</param>
    public void Remove(bool onlyEmpty)
    {
        foreach (var folder in Folders)
        {
            if (!onlyEmpty || LogRemains.Read(disk, folder) is { HasEnd: true, Last.Index: 0 })
            {
                disk.DeleteFolder(folder);
            }
        }

        disk.SyncFolder(data);
    }
}
