using System.Buffers;
using System.IO.Hashing;
using System.Runtime.InteropServices;
using RaftCluster.Shared;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Indexes;

namespace RaftCluster.Node.Api;

/// <summary>
/// An external merge sort of an index's entries. Sorted runs go to one file, which is unlinked at once, so that a
/// crash leaves nothing behind. Its calls throw what files throw.
/// </summary>
/// <param name="folder">Where the file is created, if the entries exceed one run.</param>
/// <param name="runBytes">The memory for one run, and later for reading ahead in all of them.</param>
internal sealed class EntrySorter(string folder, int runBytes) : IDisposable
{
    // A record has the lengths of the entry's two keys and of its row, the keys' checksum, and then those keys.
    private const int HeaderLength = 4 * sizeof(int);
    private const int FileBufferBytes = 64 << 10;

    private readonly ArrayBufferWriter<byte> _records = new();
    private readonly List<int> _offsets = [];
    private readonly KeySort _sort = new();
    private readonly List<(long Start, long End)> _runs = [];
    private FileStream? _file;

    /// <summary>Adds an entry. Rows must come in the order of their keys, which equal entries then keep.</summary>
    /// <param name="row">The key of its row.</param>
    /// <param name="rowBytes">The length of that row's value.</param>
    public void Add(ReadOnlySpan<byte> key, ReadOnlySpan<byte> row, int rowBytes)
    {
        var length = HeaderLength + key.Length + row.Length;
        if (_offsets.Count > 0 && _records.WrittenCount + length > runBytes)
        {
            Spill();
        }

        _offsets.Add(_records.WrittenCount);
        var record = _records.GetSpan(length);
        MemoryMarshal.AsBytes([key.Length, row.Length, rowBytes, ChecksumOf(key, row)]).CopyTo(record);
        key.CopyTo(record[HeaderLength..]);
        row.CopyTo(record[(HeaderLength + key.Length)..]);
        _records.Advance(length);
    }

    /// <summary>Returns all entries in order. None may be added afterwards.</summary>
    public IEnumerable<IndexEntry> Merge()
    {
        SortRun();
        var heads = new PriorityQueue<Head, Head>(new ByCurrent());
        var inMemory = _offsets.Select(offset => EntryIn(_records.WrittenMemory[offset..]));
        foreach (var head in _runs.Select(ReadRun).Append(inMemory).Select(static run => new Head(run.GetEnumerator())))
        {
            if (head.MoveNext())
            {
                heads.Enqueue(head, head);
            }
        }

        while (heads.TryDequeue(out var first, out _))
        {
            yield return first.Current;
            while (first.MoveNext())
            {
                first = heads.EnqueueDequeue(first, first);
                yield return first.Current;
            }
        }
    }

    public void Dispose()
    {
        try
        {
            _file?.Dispose();
        }
        catch (IOException)
        {
            // After a failed write, closing tries again to write bytes that nobody needs.
        }
    }

    private static ReadOnlySpan<byte> KeyIn(ReadOnlySpan<byte> record) =>
        record.Slice(HeaderLength, BitConverter.ToInt32(record));

    private static int ChecksumOf(ReadOnlySpan<byte> key, ReadOnlySpan<byte> row) =>
        (int)((31 * XxHash3.HashToUInt64(key)) + XxHash3.HashToUInt64(row));

    private static int LengthOf(ReadOnlySpan<byte> record) =>
        HeaderLength + BitConverter.ToInt32(record) + BitConverter.ToInt32(record[sizeof(int)..]);

    private static IndexEntry EntryIn(ReadOnlyMemory<byte> record)
    {
        var keyEnd = HeaderLength + KeyIn(record.Span).Length;
        return new IndexEntry(record[HeaderLength..keyEnd], record[keyEnd..LengthOf(record.Span)])
        {
            RowBytes = BitConverter.ToInt32(record.Span[(2 * sizeof(int))..]),
        };
    }

    private void SortRun() =>
        _sort.Sort(CollectionsMarshal.AsSpan(_offsets), offset => KeyIn(_records.WrittenSpan[offset..]));

    private void Spill()
    {
        if (_file is null)
        {
            var path = Path.Combine(folder, $"index-sort-{Guid.NewGuid():n}.tmp");
            _file = new FileStream(path, FileMode.CreateNew, FileAccess.ReadWrite, FileShare.Delete, FileBufferBytes);
            DirectoryEntries.Delete(path);
        }

        SortRun();
        var start = _file.Position;
        foreach (var offset in _offsets)
        {
            var record = _records.WrittenSpan[offset..];
            _file.Write(record[..LengthOf(record)]);
        }

        _file.Flush();
        _runs.Add((start, _file.Position));
        _records.ResetWrittenCount();
        _offsets.Clear();
    }

    private IEnumerable<IndexEntry> ReadRun((long Start, long End) run)
    {
        var readAhead = Math.Clamp(runBytes / _runs.Count, HeaderLength, FileBufferBytes);
        var block = ReadOnlyMemory<byte>.Empty;
        for (var at = run.Start; at < run.End; )
        {
            var length = block.Length < HeaderLength ? HeaderLength : LengthOf(block.Span);
            if (length > block.Length)
            {
                // The caller may still hold entries of the last block.
                var next = new byte[Math.Max(length, readAhead)];
                block = next.AsMemory(0, RandomAccess.Read(_file!.SafeFileHandle, next, at));
                Expect.That(block.Length >= length, "a file keeps what was written to it");
                continue;
            }

            var entry = EntryIn(block);
            var checksum = BitConverter.ToInt32(block.Span[(HeaderLength - sizeof(int))..]);
            Expect.That(checksum == ChecksumOf(entry.Key.Span, entry.Row.Span), "a file keeps what was written to it");
            yield return entry;
            block = block[length..];
            at += length;
        }
    }

    /// <summary>A run, with the first of its entries that the merge has not returned.</summary>
    private sealed class Head(IEnumerator<IndexEntry> run)
    {
        public IndexEntry Current { get; private set; }

        public bool MoveNext()
        {
            var hasNext = run.MoveNext();
            Current = hasNext ? run.Current : default;
            return hasNext;
        }
    }

    private sealed class ByCurrent : IComparer<Head>
    {
        public int Compare(Head? one, Head? other) =>
            one!.Current.Key.Span.SequenceCompareTo(other!.Current.Key.Span) is not 0 and var order
                ? order
                : one.Current.Row.Span.SequenceCompareTo(other.Current.Row.Span);
    }
}
