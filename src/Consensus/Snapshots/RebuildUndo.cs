using RaftCluster.Node.Consensus.Log;
using RaftCluster.Node.Consensus.Log.Disk;

namespace RaftCluster.Node.Consensus.Snapshots;

/// <summary>
/// Takes back a rebuild that no leader has served, so that a start checks the node's own files again. If no other
/// member can lead, only an operator who puts the missing file back ends the wait.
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
    private StorePointer? Former =>
        folders is { Pointer: { Phase: RebuildPhase.CatchingUp, Index: 0 }, Incoming: null }
        && SyncMarker.Read(disk, folders.Data) is not null
        && SmallFile.Read(disk, Path.Combine(folders.Data, FileName)) is { } bytes
            ? StorePointer.Decode(bytes)
            : null;

    /// <summary>
    /// Permits the undo, after corruption that each start finds again. Rows that have failed only while they were in
    /// use would open without an error, so they are never taken back.
    /// </summary>
    public void Allow(StorePointer former) =>
        SmallFile.Replace(disk, Path.Combine(folders.Data, FileName), former.Encode());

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
        if (Former is not { } former || folders.Aside is not { HasVote: true, Folders.Count: <= 1 })
        {
            return false;
        }

        // The new log has only this segment. If it has entries, it is the old one, which was put back.
        var first = Path.Combine(Log, LogFolder.SegmentName(1));
        var hasEntries = false;
        LogRemains.Read(disk, Log, record => hasEntries |= record.File == first);
        var inPlace = LogFolder.Segments(disk, Log).FindAll(sequence => sequence > 1 || hasEntries);
        var quarantined = folders
            .Aside.Folders.SelectMany(folder => LogFolder.Segments(disk, folder), (folder, number) => (folder, number))
            .ToList();
        if (quarantined.Exists(segment => inPlace.Contains(segment.number)))
        {
            // Either of the two copies may be the intact one, so neither replaces the other.
            return false;
        }

        if (!hasEntries && LogFolder.Segments(disk, Log).Contains(1))
        {
            disk.Delete(first);
        }

        foreach (var (folder, number) in quarantined)
        {
            var name = LogFolder.SegmentName(number);
            disk.Rename(Path.Combine(folder, name), Path.Combine(Log, name));
        }

        disk.SyncFolder(Log);
        folders.Aside.Remove(onlyEmpty: false);
        folders.Remove(folders.Current);
        folders.State.OnUndone(former);
        Forbid();
        return true;
    }

    /// <summary>A text that changes when one of the former files does; null if there is no way back to them.</summary>
    public string? ListFiles() =>
        Former is { } former
            ? string.Join(
                '\n',
                from folder in folders.Aside.Folders.Append(Log).Append(Path.Combine(folders.Data, former.Folder))
                where Directory.Exists(folder)
                from file in LocalDisk.Guard("listing", folder, () => new DirectoryInfo(folder).GetFiles())
                where folder != Log || Path.GetExtension(file.Name) == ".log"
                orderby file.FullName
                select $"{file.FullName} {file.Length} {file.LastWriteTimeUtc.Ticks}"
            )
            : null;
}
