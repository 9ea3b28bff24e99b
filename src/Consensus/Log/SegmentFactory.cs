using RaftCluster.Node.Consensus.Log.Disk;

namespace RaftCluster.Node.Consensus.Log;

/// <summary>
/// Creates and removes the log's segment files. It keeps one preallocated spare file, so that syncing records writes no
/// file metadata. The spare becomes a segment only when its header is on disk.
/// </summary>
/// <param name="salts">
/// Draws a segment's salt: a random number in all its checksums, so that old data in a reused file never matches.
/// </param>
/// <param name="failed">Reports an error of the preparation in the background.</param>
internal sealed class SegmentFactory(
    IDisk disk,
    string folder,
    SegmentedLogOptions options,
    Func<ulong> salts,
    Action<Exception> failed
) : IDisposable
{
    /// <summary>
    /// The size of the first segment. It is small, because a new node waits until that file is zeroed and synced.
    /// </summary>
    private readonly int _firstBytes = Math.Max(options.SegmentBytes / 8, SegmentedLogOptions.MinimumSegmentBytes);

    private readonly string _sparePath = Path.Combine(folder, LogFolder.Spare);
    private Task<IDiskFile>? _spare;

    /// <summary>Creates the segment after <paramref name="previous"/>, durably.</summary>
    /// <param name="previous">The segment before it, all of whose records are synced; null for the first.</param>
    /// <param name="previousEnd">Where the records of <paramref name="previous"/> end.</param>
    /// <param name="recordBytes">
    /// The space needed for records, even if it exceeds <see cref="SegmentedLogOptions.SegmentBytes"/>.
    /// </param>
    /// <param name="isReset">Whether the log is reset here, which makes the earlier segments void.</param>
    public Segment Create(
        Segment? previous,
        long baseIndex,
        long baseTerm,
        long previousEnd,
        int recordBytes,
        bool isReset = false
    )
    {
        var header = new SegmentHeader(
            previous?.Header.Sequence + 1 ?? options.FirstSequence,
            salts(),
            baseIndex,
            baseTerm,
            previous is null ? 0 : previousEnd,
            previous?.Salt ?? 0,
            isReset
        );
        var file = previous is null ? Prepare(_firstBytes, zeroed: true) : TakeSpare();
        if (file.Length < SegmentHeader.RecordsBegin + (long)recordBytes)
        {
            file.Allocate(SegmentHeader.RecordsBegin + (long)recordBytes);
        }

        Span<byte> bytes = stackalloc byte[SegmentHeader.Bytes];
        header.Write(bytes);
        file.Write(0, bytes);
        file.Sync();
        file.Rename(Path.Combine(folder, LogFolder.SegmentName(header.Sequence)));
        disk.SyncFolder(folder);
        return new Segment(file, header, file.Length);
    }

    /// <summary>Prepares the next segment's file in the background, if that is enabled and not done yet.</summary>
    /// <param name="zeroed">
    /// Whether to fill the file with zeros. The first write into space that was only reserved costs a journal commit,
    /// which slows small syncs. But zeroing doubles the bytes written, which slows bulk writes.
    /// </param>
    public void PrepareAhead(bool zeroed)
    {
        if (_spare is null && options.PrepareAhead)
        {
            _spare = OwnThread.RunAsync(() => PrepareOrReport(zeroed));
        }
    }

    /// <summary>
    /// Removes a dropped segment from the folder, durably. Its file becomes the spare if there is none and no reader
    /// still uses it.
    /// </summary>
    public void Remove(Segment segment)
    {
        // The file is closed only if no reader uses it. A file of another size, such as the first, is not reused.
        var isReusable = segment.Size == options.SegmentBytes && !segment.IsLost;
        var closed = segment.Release();
        if (closed && _spare is null && isReusable)
        {
            disk.Rename(segment.File.Path, _sparePath);
            disk.SyncFolder(folder); // Before reuse: the old name must never refer to a new header.
            _spare = Task.FromResult(disk.Open(_sparePath, DiskOpen.ReadWrite));
        }
        else
        {
            disk.Delete(segment.File.Path);
            disk.SyncFolder(folder);
        }
    }

    public void Dispose()
    {
        if (_spare is { } spare)
        {
            // A failure was already reported. Here the task only has to finish.
            ((IAsyncResult)spare).AsyncWaitHandle.WaitOne();
            if (spare.IsCompletedSuccessfully)
            {
                spare.Result.Dispose();
            }
        }
    }

    private IDiskFile TakeSpare()
    {
        var spare = _spare?.GetAwaiter().GetResult();
        _spare = null;
        if (spare is { IsAtPath: true })
        {
            return spare;
        }

        spare?.Dispose();
        return Prepare(options.SegmentBytes, zeroed: true);
    }

    private IDiskFile PrepareOrReport(bool zeroed)
    {
        try
        {
            return Prepare(options.SegmentBytes, zeroed);
        }
        catch (Exception thrown)
        {
            failed(thrown); // Report at once: the writer may not need the spare for hours.
            throw;
        }
    }

    private IDiskFile Prepare(int length, bool zeroed)
    {
        var file = disk.Open(_sparePath, DiskOpen.Create);
        if (file.Length == length)
        {
            return file; // Left by an earlier run. Its old records can't match a new salt.
        }

        file.SetLength(0);
        file.Allocate(length);
        if (zeroed)
        {
            // Write small blocks. Linux caches a file in units as large as the writes that made them, and each later
            // sync processes a whole unit.
            var zeros = new byte[Math.Min(length, 64 << 10)];
            for (var at = 0; at < length; at += zeros.Length)
            {
                file.Write(at, zeros.AsSpan(0, Math.Min(zeros.Length, length - at)));
            }
        }

        file.Sync();
        return file;
    }
}
