using System.Buffers.Binary;
using System.Collections.Immutable;
using System.Globalization;
using System.IO.Hashing;
using System.Text;
using System.Text.RegularExpressions;
using RaftCluster.Node.Consensus.Log;
using RaftCluster.Node.Consensus.Log.Disk;
using RaftCluster.Node.Consensus.Transport;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Consensus.Snapshots;

/// <summary>
/// Manages the row folders in a node's data folder: the one in use, the one that receives a snapshot, and the copies
/// that are being sent. A folder that no pointer names was left by a crash, and is removed by the next start that
/// succeeds.
/// </summary>
/// <remarks>
/// A data folder may look like this. The pointer is the small file that names the folder in use.
/// <code>
/// store.current   the pointer: "store.2"        store.3, incoming   a snapshot being received, and its manifest
/// store.2         the rows in use               copy.1              a snapshot being sent
/// log             the Raft log and the vote     damaged.1           a damaged log that was set aside
/// </code>
/// </remarks>
internal sealed partial class StoreFolders
{
    public const string CopyPrefix = "copy.";

    /// <summary>The name prefix of the folders into which damaged logs are set aside.</summary>
    public const string AsidePrefix = "damaged.";

    private const string IncomingName = "incoming";
    private const string StorePrefix = "store.";

    // The layout of the file "incoming": an XxHash3 of the rest, the length of the folder's name (one byte), that name,
    // and the manifest.
    private const int NameLengthOffset = sizeof(ulong);
    private const int NameOffset = NameLengthOffset + 1;

    private readonly IDisk _disk;
    private readonly string _data;

    // The names of replaced row folders that still have readers. It is also the lock for deleting row folders.
    private readonly HashSet<string> _foldersWithReaders = [];

    private StoreFolders(IDisk disk, string data, StorePointer pointer)
    {
        _disk = disk;
        _data = data;
        State = new RebuildState(disk, data, pointer);
    }

    public RebuildState State { get; }

    public StorePointer Pointer => State.Pointer;

    /// <summary>Whether there was nothing of a node in the data folder when it was opened.</summary>
    public bool WasEmpty { get; private init; }

    /// <summary>The folder that holds the rows, as a full path.</summary>
    public string Current => Path.Combine(_data, Pointer.Folder);

    public string Data => _data;

    public AsideLogs Aside => new(_disk, _data);

    public RebuildUndo Undo => new(_disk, this);

    /// <summary>The file that records whether the node is drained.</summary>
    public DrainMark Drain => new(_disk, _data);

    /// <summary>The snapshot that is being received, or was when the last process ended; null for none.</summary>
    public IncomingSnapshot? Incoming { get; private set; }

    /// <summary>
    /// Reads what a data directory has, and removes temporary files. Rows stay until <see cref="CleanRows"/>, because
    /// only the log can show that the pointer is current.
    /// </summary>
    /// <exception cref="LogDamageException">The pointer is damaged.</exception>
    /// <exception cref="DiskException">The disk failed.</exception>
    public static StoreFolders Open(IDisk disk, string data)
    {
        disk.CreateFolder(data);

        // An earlier process's last renames may be in the page cache only, and the removals below depend on them.
        disk.SyncFolder(data);

        // A node that has never changed its pointer has no such file, so look for its log and its first rows too.
        var wasEmpty =
            !disk.List(data).Contains(StorePointer.FileName)
            && !disk.ListFolders(data).Any(name => name == LogFolder.Name || name == StorePointer.First.Folder);
        var folders = new StoreFolders(disk, data, StorePointer.Read(disk, data)) { WasEmpty = wasEmpty };
        folders.Incoming = folders.ReadIncoming();

        // The file "incoming" describes a transfer. Remove one that can't be resumed.
        if (folders.Incoming is null && disk.List(data).Contains(IncomingName))
        {
            disk.Delete(Path.Combine(data, IncomingName));
        }

        foreach (var copy in folders.OwnFolders(CopyPrefix))
        {
            disk.DeleteFolder(Path.Combine(data, copy));
        }

        disk.SyncFolder(data);
        return folders;
    }

    /// <summary>A folder for a copy to send, which does not exist yet.</summary>
    public string NextCopy() => Path.Combine(_data, NextFreeName(CopyPrefix));

    /// <summary>A folder for new rows, which does not exist yet.</summary>
    public string NextRows() => Path.Combine(_data, NextRowsName(_disk, _data, Pointer));

    /// <summary>A free name for rows. A log that is set aside for them gets the same number.</summary>
    public static string NextRowsName(IDisk disk, string data, StorePointer pointer)
    {
        string[] taken = [pointer.Folder, .. disk.ListFolders(data)];
        return Enumerable
            .Range(1, taken.Length + 1)
            .Select(number => StorePrefix + number.ToString(CultureInfo.InvariantCulture))
            .First(name => !taken.Contains(name) && !taken.Contains(AsideNameFor(name)));
    }

    /// <summary>
    /// Whether the node gives such names, and so may delete this one. It takes the lowest free number, so
    /// <c>store.20270101</c> is an operator's, like <c>store.bak</c>.
    /// </summary>
    public static bool IsOwnName(string name, string prefix) =>
        name.StartsWith(prefix, StringComparison.Ordinal) && OwnSuffix().IsMatch(name.AsSpan(prefix.Length));

    public void Remove(string folder)
    {
        _disk.DeleteFolder(folder);
        _disk.SyncFolder(_data);
    }

    /// <summary>
    /// Starts to receive a snapshot, or resumes it. A partial transfer of another snapshot is discarded.
    /// </summary>
    public IncomingSnapshot Receive(SnapshotManifest manifest)
    {
        if (
            Incoming is { } existing
            && existing.Manifest.Id == manifest.Id
            && existing.Manifest.Files.SequenceEqual(manifest.Files)
        )
        {
            return existing;
        }

        DiscardIncoming();
        var name = NextFreeName(StorePrefix);
        WriteIncoming(name, manifest);
        return Incoming = IncomingSnapshot.Open(_disk, Path.Combine(_data, name), manifest);
    }

    public void DiscardIncoming()
    {
        if (Incoming is { } existing)
        {
            existing.Dispose();
            Incoming = null;
            _disk.Delete(Path.Combine(_data, IncomingName));
            _disk.DeleteFolder(existing.Folder);
            _disk.SyncFolder(_data);
        }
    }

    /// <summary>
    /// Durably switches the pointer to the received snapshot. The old folder stays until <see cref="CleanRows"/> or
    /// <see cref="RemoveWhenReleasedAsync"/> removes it.
    /// </summary>
    public void SwitchToReceived()
    {
        var received = Incoming;
        Invariant.Holds(received is { IsComplete: true }, "only a complete snapshot may replace the store");
        State.OnInstalled(Path.GetFileName(received.Folder), received.Manifest.Position);
        received.Dispose();
        Incoming = null;
        _disk.Delete(Path.Combine(_data, IncomingName));
        _disk.SyncFolder(_data);
    }

    /// <summary>Switches from damaged rows to those that were made from the node's own log.</summary>
    public void SwitchToReplayed(string folder)
    {
        _disk.SyncFolder(_data);
        State.OnReplayed(Path.GetFileName(folder));
        CleanRows();
    }

    /// <summary>
    /// Starts a rebuild after damage was found. The node counts as empty until it has caught up. Logs that were set
    /// aside are removed only if their rebuild has ended.
    /// </summary>
    public void BeginRebuild(string reason)
    {
        Undo.Forbid();
        DiscardIncoming();
        Aside.Remove(onlyEmpty: Pointer.HasAside);
        State.OnReset(reason);
    }

    /// <summary>Moves the log's files aside, or resumes that after a crash.</summary>
    /// <param name="end">The last entry that the node can have acknowledged; null if that is unknown.</param>
    /// <returns>Where they are now.</returns>
    public string SetAside(string log, LogMark? end = null)
    {
        Invariant.Holds(
            Pointer.Phase == RebuildPhase.Clearing,
            "a Raft log may be quarantined only when it is corrupt"
        );
        var folder = Path.Combine(_data, AsideNameFor(Pointer.Folder));
        Aside.Add(log, folder, end);
        State.OnLogQuarantined();
        return folder;
    }

    /// <summary>Whether the log is gone from a folder of a node that had one.</summary>
    public bool LacksLog => !WasEmpty && Pointer.Phase == RebuildPhase.None && LogFolder.IsGone(_disk, _data);

    /// <summary>Records that the node has caught up, and counts again.</summary>
    public void EndRebuild()
    {
        Undo.Forbid();
        State.OnCaughtUp();
        CleanRows();
    }

    /// <summary>Removes the row folders that are neither in use nor being received, except during a rebuild.</summary>
    public void CleanRows()
    {
        lock (_foldersWithReaders)
        {
            // The name of the incoming folder is null while no snapshot is being received.
            string?[] retained = [Pointer.Folder, Path.GetFileName(Incoming?.Folder), .. _foldersWithReaders];

            // A node's first row folder has no number, so the prefix does not find it.
            var rows = !Pointer.IsRebuilding ? OwnFolders(StorePrefix).Append(StorePointer.First.Folder) : [];
            foreach (var name in rows.Where(name => !retained.Contains(name)))
            {
                _disk.DeleteFolder(Path.Combine(_data, name));
            }

            _disk.SyncFolder(_data);
        }
    }

    /// <summary>
    /// Removes former rows when their last reader is done. During a rebuild they stay for <see cref="CleanRows"/>.
    /// After a crash, the next start removes them.
    /// </summary>
    /// <param name="folder">Where they are, as a full path; not <see cref="Current"/> any more.</param>
    /// <param name="released">Completes when the last reader is done.</param>
    /// <exception cref="DiskException">The disk failed.</exception>
    public async Task RemoveWhenReleasedAsync(string folder, Task released)
    {
        var name = Path.GetFileName(folder);
        lock (_foldersWithReaders)
        {
            _foldersWithReaders.Add(name);
        }

        await released;
        lock (_foldersWithReaders)
        {
            _foldersWithReaders.Remove(name);
            if (!Pointer.IsRebuilding)
            {
                Remove(folder);
            }
        }
    }

    private static string AsideNameFor(string rows) => AsidePrefix + Path.GetExtension(rows).TrimStart('.');

    private List<string> OwnFolders(string prefix) =>
        [.. _disk.ListFolders(_data).Where(name => IsOwnName(name, prefix))];

    // A number, or the GUID of a trial recovery. RocksDB adds ".tmp" while it builds a checkpoint.
    [GeneratedRegex(@"^([1-9][0-9]{0,2}|[0-9a-f]{32})(\.tmp)?$")]
    private static partial Regex OwnSuffix();

    private string NextFreeName(string prefix)
    {
        var taken = _disk.ListFolders(_data).Append(Pointer.Folder).ToHashSet(StringComparer.Ordinal);
        var number = 1;
        while (taken.Contains(prefix + number.ToString(CultureInfo.InvariantCulture)))
        {
            number++;
        }

        return prefix + number.ToString(CultureInfo.InvariantCulture);
    }

    /// <summary>Writes the file that describes the incoming snapshot, so that a restart can resume it.</summary>
    private void WriteIncoming(string folder, SnapshotManifest manifest)
    {
        var encoded = manifest.Encode();
        var bytes = new byte[NameOffset + folder.Length + encoded.Length];
        bytes[NameLengthOffset] = (byte)folder.Length;
        Encoding.ASCII.GetBytes(folder, bytes.AsSpan(NameOffset));
        encoded.CopyTo(bytes, NameOffset + folder.Length);
        BinaryPrimitives.WriteUInt64LittleEndian(bytes, XxHash3.HashToUInt64(bytes.AsSpan(NameLengthOffset)));
        SmallFile.Replace(_disk, Path.Combine(_data, IncomingName), bytes);
    }

    /// <summary>
    /// Reads the file that <see cref="WriteIncoming"/> wrote. Null if it is missing or unreadable: the transfer then
    /// simply starts again.
    /// </summary>
    private IncomingSnapshot? ReadIncoming()
    {
        if (
            SmallFile.Read(_disk, Path.Combine(_data, IncomingName)) is not { Length: >= NameOffset } bytes
            || XxHash3.HashToUInt64(bytes.AsSpan(NameLengthOffset)) != BinaryPrimitives.ReadUInt64LittleEndian(bytes)
        )
        {
            return null;
        }

        int nameLength = bytes[NameLengthOffset];
        var folder = Encoding.ASCII.GetString(bytes.AsSpan(NameOffset, nameLength));
        try
        {
            // If the pointer names that folder, the snapshot was installed, and only this file was left by a crash.
            return folder == Pointer.Folder
                ? null
                : IncomingSnapshot.Open(
                    _disk,
                    Path.Combine(_data, folder),
                    SnapshotManifest.Decode(bytes.AsSpan(NameOffset + nameLength))
                );
        }
        catch (InvalidDataException)
        {
            return null; // The manifest has another format, so the transfer begins anew.
        }
    }
}
