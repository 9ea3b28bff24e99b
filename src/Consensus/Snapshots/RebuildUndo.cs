using RaftCluster.Node.Consensus.Log;
using RaftCluster.Node.Consensus.Log.Disk;

namespace RaftCluster.Node.Consensus.Snapshots;

/// <summary>
/// Cancels a rebuild that has received nothing yet, and restores the quarantined log and the previous rows. A node that
/// finds a file corrupt or missing waits to be rebuilt by a leader. If no other member can lead, an operator puts that
/// file back instead, and the next start must then check the node's own files again.
/// </summary>
/// <remarks>
/// That is safe until the node has synced an entry of its new log, which removes the old log's
/// <see cref="SyncMarker"/>. Its votes in the meantime were cast by the end of the old log.
/// </remarks>
internal sealed class RebuildUndo(IDisk disk, StoreFolders folders)
{
    private const string FileName = "store.former";

    private string Log => Path.Combine(folders.Data, LogFolder.Name);

    /// <summary>The pointer to go back to; null if the rebuild can't be taken back.</summary>
    private StorePointer? PreviousPointer =>
        folders is { Pointer: { Phase: RebuildPhase.CatchingUp, Index: 0 }, Incoming: null }
        && SyncMarker.Read(disk, folders.Data) is not null
        && SmallFile.Read(disk, Path.Combine(folders.Data, FileName)) is { } bytes
            ? StorePointer.Decode(bytes)
            : null;

    /// <summary>
    /// The number of the new log's first segment. A copy of a missing segment must never go into a file that the node
    /// has open and writes to.
    /// </summary>
    public long FirstSequence =>
        PreviousPointer is not null && SyncMarker.Read(disk, folders.Data) is { } synced
            ? LogFolder.FirstOfNextLog(synced.Sequence)
            : 1;

    /// <summary>
    /// Permits the undo, after corruption that each start finds again. Rows that have failed only while they were in
    /// use would open without an error, so they are never taken back.
    /// </summary>
    public void Allow(StorePointer previous) =>
        SmallFile.Replace(disk, Path.Combine(folders.Data, FileName), previous.Encode());

    public void Forbid()
    {
        if (disk.List(folders.Data).Contains(FileName))
        {
            disk.Delete(Path.Combine(folders.Data, FileName));
            disk.SyncFolder(folders.Data);
        }
    }

    /// <summary>Returns to the former rows and log, or resumes that after a crash.</summary>
    public bool TryRun()
    {
        if (
            PreviousPointer is not { } previous
            || folders.Aside is not { HasVote: true, Folders.Count: <= 1 }
            || !IsLogWhole()
        )
        {
            return false;
        }

        // Delete the new log's segments, and move the quarantined ones back.
        var first = FirstSequence;
        foreach (var number in LogFolder.Segments(disk, Log).Where(number => number >= first))
        {
            disk.Delete(Path.Combine(Log, LogFolder.SegmentName(number)));
        }

        foreach (var (number, path) in PreviousSegments().Where(segment => Path.GetDirectoryName(segment.Path) != Log))
        {
            disk.Rename(path, Path.Combine(Log, LogFolder.SegmentName(number)));
        }

        disk.SyncFolder(Log);
        folders.Aside.Remove(onlyEmpty: false);
        folders.Remove(folders.Current);
        folders.State.OnUndone(previous);
        Forbid();
        return true;
    }

    /// <summary>
    /// Whether each former segment is there only once, and is as long as its synced records. One that is still being
    /// copied is not. Of two copies either may be the intact one, so neither replaces the other.
    /// </summary>
    public bool IsLogWhole()
    {
        var segments = PreviousSegments();

        // A segment's length is recorded in the next one's header, and the last one's in the sync marker.
        var headers = segments.ConvertAll(segment => LogFolder.HeaderOf(disk, segment.Path));
        var ends = headers
            .OfType<SegmentHeader>()
            .Select(next => (Sequence: next.Sequence - 1, End: next.PreviousEnd))
            .Concat(SyncMarker.Read(disk, folders.Data) is { } synced ? [(synced.Sequence, synced.End)] : [])
            .ToLookup(known => known.Sequence, known => known.End);
        return segments.DistinctBy(segment => segment.Number).Count() == segments.Count
            && segments.TrueForAll(segment =>
            {
                using var file = disk.Open(segment.Path, DiskOpen.Read);
                return file.Length >= ends[segment.Number].Append(SegmentHeader.RecordsBegin).Max();
            });
    }

    /// <summary>A text that changes when one of the previous files does; null if they can't be restored.</summary>
    public string? ListFiles()
    {
        if (PreviousPointer is not { } previous)
        {
            return null;
        }

        var rows = new DirectoryInfo(Path.Combine(folders.Data, previous.Folder));
        return LocalDisk.Guard(
            "listing",
            folders.Data,
            () =>
                string.Join(
                    '\n',
                    from file in PreviousSegments()
                        .Select(segment => new FileInfo(segment.Path))
                        .Concat(rows.Exists ? rows.GetFiles() : [])
                    orderby file.FullName
                    select $"{file.FullName} {file.Length} {file.LastWriteTimeUtc.Ticks}"
                )
        );
    }

    /// <summary>The segments that were quarantined, and those that an operator has put back.</summary>
    private List<(long Number, string Path)> PreviousSegments()
    {
        var first = FirstSequence;
        return
        [
            .. from folder in folders.Aside.Folders.Append(Log)
            where Directory.Exists(folder)
            from number in LogFolder.Segments(disk, folder)
            where folder != Log || number < first
            select (number, Path.Combine(folder, LogFolder.SegmentName(number))),
        ];
    }
}
