using RaftCluster.Node.Consensus.Log.Disk;

namespace RaftCluster.Node.Consensus.Log;

/// <summary>
/// One file of the log, and the offsets of its entries. The entries have consecutive indexes, and each costs four bytes
/// of memory. The offsets are guarded by the log's lock.
/// </summary>
internal sealed class Segment(IDiskFile file, SegmentHeader header, long size)
{
    private readonly List<uint> _offsets = [];

    // The users of the file: the log itself, and each reader that has called Retain.
    private int _users = 1;
    private long _end = SegmentHeader.RecordsBegin;

    public IDiskFile File { get; } = file;

    public SegmentHeader Header { get; } = header;

    /// <summary>The number that seeds the checksums of this segment's records.</summary>
    public ulong Salt => Header.Salt;

    /// <summary>
    /// The file's length, including its preallocated space. A record that does not fit goes into the next segment.
    /// </summary>
    public long Size { get; private set; } = size;

    /// <summary>The offset at which its synced records end. Set by the log's writer, and read by any thread.</summary>
    public long End
    {
        get => Volatile.Read(ref _end);
        set => Volatile.Write(ref _end, value);
    }

    /// <summary>Whether another program has deleted, replaced or truncated the file.</summary>
    public bool IsLost => IsAbandoned || !File.IsAtPath || File.Length < Size;

    /// <summary>Whether it belonged to the log when scrubbing found that corrupt.</summary>
    public bool IsAbandoned { get; set; }

    /// <summary>How many bytes of synced records it has.</summary>
    public long RecordBytes => End - SegmentHeader.RecordsBegin;

    /// <summary>The first index in this segment; meaningless when <see cref="Count"/> is 0.</summary>
    public long First { get; private set; }

    public int Count => _offsets.Count;

    public long Last => First + _offsets.Count - 1;

    public uint OffsetOf(long index) => _offsets[(int)(index - First)];

    public void Add(long index, uint offset)
    {
        if (_offsets.Count == 0)
        {
            First = index;
        }

        _offsets.Add(offset);
    }

    /// <summary>Forgets the entries from this index on. The file is not changed.</summary>
    public void TruncateFrom(long index)
    {
        if (index <= Last)
        {
            var kept = (int)Math.Max(0, index - First);
            _offsets.RemoveRange(kept, _offsets.Count - kept);
        }
    }

    /// <summary>Releases spare memory when no more entries will be added.</summary>
    public void Seal() => _offsets.TrimExcess();

    /// <summary>
    /// Frees the disk space after the records. Allowed only once the next segment's header says where they end.
    /// </summary>
    public void Trim()
    {
        File.SetLength(End);
        Size = End;
    }

    /// <summary>
    /// Keeps the file open until <see cref="Release"/>, though the segment may be dropped meanwhile. Called under the
    /// log's lock.
    /// </summary>
    public void Retain() => Interlocked.Increment(ref _users);

    /// <summary>Ends a <see cref="Retain"/>, or the log's own use; the last one closes the file.</summary>
    /// <returns>Whether it was closed.</returns>
    public bool Release()
    {
        if (Interlocked.Decrement(ref _users) > 0)
        {
            return false;
        }

        File.Dispose();
        return true;
    }
}
