using RaftCluster.Node.Consensus.Log.Disk;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Consensus.Log;

/// <summary>The position up to which a log was on disk when a sync returned.</summary>
/// <param name="Sequence">The segment that was written last.</param>
/// <param name="Salt">That segment's random number, which tells it from any other log's.</param>
/// <param name="End">Where its synced records ended.</param>
internal readonly record struct SyncedUpTo(long Sequence, ulong Salt, long End);

/// <summary>
/// A small file beside the log's folder that records how far the log was synced. A log that lost its end, or an older
/// copy of a log, looks like one that was never longer; this file reveals the difference. It is not synced itself, so
/// it does not slow a sync. It may be older than the log, but never newer.
/// </summary>
/// <param name="applies">
/// Whether the marker applies to the current log. It does not while the node is being rebuilt from the others: the
/// marker then describes the log that was lost.
/// </param>
internal sealed class SyncMarker(IDisk disk, string folder, Func<bool> applies) : IDisposable
{
    public const string FileName = "log.synced";

    private const int Version = 1;

    // Six fields of 8 bytes: magic, version, sequence, salt, end and checksum.
    private const int Bytes = 48;

    private IDiskFile? _file;

    // Whether the lost log's marker was already removed.
    private bool _isVoid;

    private static ReadOnlySpan<byte> Magic => "RAFTSYNC"u8;

    /// <summary>Reads the marker of a data folder.</summary>
    /// <returns>Null when it is missing or unreadable.</returns>
    /// <exception cref="DiskException">The disk failed.</exception>
    public static SyncedUpTo? Read(IDisk disk, string folder)
    {
        if (SmallFile.Read(disk, Path.Combine(folder, FileName)) is not { Length: >= Bytes } bytes)
        {
            return null;
        }

        var reader = SpanReader.OfUntrusted(bytes.AsSpan(Magic.Length));
        var isValid =
            bytes.AsSpan().StartsWith(Magic)
            && SmallFile.HasValidChecksum(bytes.AsSpan(0, Bytes))
            && reader.I64() == Version;
        return isValid ? new SyncedUpTo(reader.I64(), reader.U64(), reader.I64()) : null;
    }

    /// <summary>Removes the marker durably, when the log is recreated.</summary>
    /// <exception cref="DiskException">The disk failed.</exception>
    public static void Remove(IDisk disk, string folder)
    {
        if (disk.List(folder).Contains(FileName))
        {
            disk.Delete(Path.Combine(folder, FileName));
            disk.SyncFolder(folder);
        }
    }

    /// <summary>Records that the log was synced, before any waiter is completed.</summary>
    /// <exception cref="DiskException">The disk failed, and an obsolete marker could not be removed.</exception>
    public void Write(Segment segment, long end)
    {
        if (!applies())
        {
            if (!_isVoid)
            {
                // The lost log lacks what is acknowledged from now on, so it must not be trusted if it comes back. Its
                // marker would vouch for it, so remove that.
                Remove(disk, folder);
                _isVoid = true;
            }

            return;
        }

        Span<byte> bytes = stackalloc byte[Bytes];
        var writer = new SpanWriter(bytes);
        writer.Bytes(Magic);
        writer.I64(Version);
        writer.I64(segment.Header.Sequence);
        writer.U64(segment.Salt);
        writer.I64(end);
        SmallFile.WriteChecksum(bytes);
        try
        {
            _file ??= disk.Open(Path.Combine(folder, FileName), DiskOpen.Create);
            _file.Write(0, bytes);
        }
        catch (DiskException)
        {
            // An older marker is still true. The log's own space was allocated earlier, so the log can continue.
        }
    }

    /// <summary>Checks that a recovered log reaches as far as the marker says.</summary>
    /// <exception cref="LogDamageException">The log has lost its end, or is a different log.</exception>
    /// <exception cref="DiskException">The disk failed.</exception>
    public void Check(Segment last, long index)
    {
        // A log that has a later segment than the marker is fine, because the marker may lag behind.
        if (!applies() || Read(disk, folder) is not { } recorded || last.Header.Sequence > recorded.Sequence)
        {
            return;
        }

        string? error = null;
        if (last.Header.Sequence < recorded.Sequence)
        {
            error = $"it is the last file, but segment {recorded.Sequence:x16} was written after it";
        }
        else if (last.Salt != recorded.Salt)
        {
            error = "it is not the file that this node wrote last: is it an older copy?";
        }
        else if (last.End < recorded.End)
        {
            error = $"nothing can be read from here on, though the log was synced up to offset {recorded.End}";
        }

        if (error is not null)
        {
            throw new LogDamageException(last.File.Path, last.End, index + 1, error);
        }
    }

    public void Dispose() => _file?.Dispose();
}
