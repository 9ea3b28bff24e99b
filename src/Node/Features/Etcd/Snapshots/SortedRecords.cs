using System.Buffers.Binary;
using System.Runtime.InteropServices;
using Microsoft.Win32.SafeHandles;
using RaftCluster.Shared;

namespace RaftCluster.Node.Features.Etcd.Snapshots;

internal sealed class NoDiskSpaceException() : Exception("the disk has too little free space to sort the rows");

/// <summary>
/// An external merge sort of records by number, for etcd snapshots. Records that do not fit in memory are written to a
/// temporary file in sorted runs, which are merged when they are read. The file is unlinked as soon as it is open, so
/// nothing is left however the process ends.
/// </summary>
/// <param name="folder">Where the file is made when one is needed.</param>
/// <param name="maxMemory">How many bytes are kept in memory.</param>
/// <param name="hasDiskSpace">Whether the disk has space for this many more bytes.</param>
internal sealed class SortedRecords(string folder, int maxMemory, Func<long, bool> hasDiskSpace) : IDisposable
{
    /// <summary>In the file, each record is preceded by its number and its length.</summary>
    private const int HeaderLength = sizeof(long) + sizeof(int);

    private const int MinMemoryBytes = 64 << 10;

    // Where each record is in _memory. Sorting moves only these items.
    private readonly List<(long Number, int At, int Length)> _index = [];

    private readonly List<(long Start, long End)> _runOffsetsInFile = [];

    // The records that are not in the file yet, and how many bytes of the buffer they fill.
    private byte[] _memory = [];
    private int _used;

    // The temporary file, which is null until the first run is written, and its length.
    private SafeFileHandle? _file;
    private long _length;

    /// <summary>Adds a record.</summary>
    /// <returns>The buffer for its bytes, which the caller must fill before adding another record.</returns>
    public Span<byte> Add(long number, int length)
    {
        if (_used > 0 && _used + length > maxMemory)
        {
            Spill();
        }

        if (_memory.Length - _used < length)
        {
            // Double the buffer up to the limit. Only a single record that is longer than the limit exceeds it.
            var doubled = Math.Min(maxMemory, Math.Max(2 * _memory.Length, MinMemoryBytes));
            Array.Resize(ref _memory, Math.Max(_used + length, doubled));
        }

        _index.Add((number, _used, length));
        _used += length;
        return _memory.AsSpan(_used - length, length);
    }

    /// <summary>Finishes sorting. No record may be added afterwards.</summary>
    public void Complete()
    {
        if (_runOffsetsInFile.Count == 0)
        {
            // All records fit in memory, so no file is needed.
            Sort();
            return;
        }

        Spill();
        _memory = [];
    }

    /// <summary>
    /// Enumerates the records in the order of their numbers, which is the same each time. Each is valid until the next
    /// one is read.
    /// </summary>
    public IEnumerable<(long Number, ReadOnlyMemory<byte> Record)> Read()
    {
        if (_runOffsetsInFile.Count == 0)
        {
            foreach (var (number, at, length) in _index)
            {
                yield return (number, _memory.AsMemory(at, length));
            }

            yield break;
        }

        // Merge the runs: the queue has each run's reader, ordered by its current record. No run is empty.
        var next = new PriorityQueue<RunReader, (long, int)>();
        for (var at = 0; at < _runOffsetsInFile.Count; at++)
        {
            var run = new RunReader(_file!, _runOffsetsInFile[at].Start, _runOffsetsInFile[at].End, order: at);
            run.Next();
            next.Enqueue(run, run.SortKey);
        }

        while (next.TryPeek(out var run, out _))
        {
            yield return (run.Number, run.Record);
            if (run.Next())
            {
                next.DequeueEnqueue(run, run.SortKey);
            }
            else
            {
                next.Dequeue();
            }
        }
    }

    public void Dispose() => _file?.Dispose();

    /// <summary>
    /// Sorts the records in memory. Those with the same number stay in the order in which they were added.
    /// </summary>
    private void Sort() =>
        CollectionsMarshal
            .AsSpan(_index)
            .Sort(static (one, other) => (one.Number, one.At).CompareTo((other.Number, other.At)));

    /// <summary>Appends the records in memory to the file as one sorted run, and empties the memory.</summary>
    private void Spill()
    {
        if (!hasDiskSpace(_used + ((long)_index.Count * HeaderLength)))
        {
            throw new NoDiskSpaceException();
        }

        if (_file is null)
        {
            var path = Path.Combine(folder, $"snapshot-{Guid.NewGuid():n}.tmp");
            _file = File.OpenHandle(path, FileMode.CreateNew, FileAccess.ReadWrite, FileShare.Delete);
            DirectoryEntries.Delete(path);
        }

        Sort();
        var start = _length;
        var buffer = new byte[256 << 10];
        var filled = 0;
        foreach (var (number, at, length) in _index)
        {
            if (buffer.Length - filled < HeaderLength + length)
            {
                Write(buffer.AsSpan(0, filled));
                filled = 0;
            }

            BinaryPrimitives.WriteInt64LittleEndian(buffer.AsSpan(filled), number);
            BinaryPrimitives.WriteInt32LittleEndian(buffer.AsSpan(filled + sizeof(long)), length);
            filled += HeaderLength;
            if (length > buffer.Length - filled)
            {
                // The record is longer than the whole buffer, so it is written directly.
                Write(buffer.AsSpan(0, filled));
                Write(_memory.AsSpan(at, length));
                filled = 0;
                continue;
            }

            _memory.AsSpan(at, length).CopyTo(buffer.AsSpan(filled));
            filled += length;
        }

        Write(buffer.AsSpan(0, filled));
        _runOffsetsInFile.Add((start, _length));
        _index.Clear();
        _used = 0;
    }

    private void Write(ReadOnlySpan<byte> bytes)
    {
        RandomAccess.Write(_file!, bytes, _length);
        _length += bytes.Length;
    }

    private sealed class RunReader(SafeFileHandle file, long start, long end, int order)
    {
        private byte[] _buffer = new byte[64 << 10];

        // The offset in the file of the next bytes to buffer. The unread bytes of the buffer are from _at to _filled.
        private long _next = start;
        private int _at;
        private int _filled;

        public long Number { get; private set; }

        public ReadOnlyMemory<byte> Record { get; private set; }

        /// <summary>
        /// The merge order. Of two records with the same number, that of the earlier run comes first.
        /// </summary>
        public (long, int) SortKey => (Number, order);

        /// <summary>Moves to the run's next record; false at its end.</summary>
        public bool Next()
        {
            if (_at == _filled && _next == end)
            {
                return false;
            }

            EnsureBuffered(HeaderLength);
            Number = BinaryPrimitives.ReadInt64LittleEndian(_buffer.AsSpan(_at));
            var length = BinaryPrimitives.ReadInt32LittleEndian(_buffer.AsSpan(_at + sizeof(long)));
            _at += HeaderLength;
            EnsureBuffered(length);
            Record = _buffer.AsMemory(_at, length);
            _at += length;
            return true;
        }

        /// <summary>Reads from the file until the buffer has this many unread bytes.</summary>
        private void EnsureBuffered(int count)
        {
            if (_filled - _at >= count)
            {
                return;
            }

            // Move the unread bytes to the front, of a larger buffer if the record needs one.
            var rest = _buffer.AsSpan(_at, _filled - _at);
            var buffer = count > _buffer.Length ? new byte[count] : _buffer;
            rest.CopyTo(buffer);
            _buffer = buffer;
            _at = 0;
            _filled = rest.Length;
            while (_filled < count)
            {
                var read = RandomAccess.Read(
                    file,
                    _buffer.AsSpan(_filled, (int)Math.Min(_buffer.Length - _filled, end - _next)),
                    _next
                );
                if (read == 0)
                {
                    throw new EndOfStreamException("a file is shorter than what was written to it");
                }

                _filled += read;
                _next += read;
            }
        }
    }
}
