using System.Buffers.Binary;
using System.Text;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Features.Etcd.Snapshots;

/// <summary>A row of a bucket, which is what bbolt calls a table.</summary>
internal readonly record struct BoltRow(ReadOnlyMemory<byte> Key, ReadOnlyMemory<byte> Value);

/// <summary>A bucket of a <see cref="BoltFile"/>.</summary>
/// <param name="Rows">
/// Its rows in key order, each valid until the next one is read. They are enumerated twice, and must be the same both
/// times.
/// </param>
internal sealed record BoltBucket(string Name, IEnumerable<BoltRow> Rows);

/// <summary>
/// Generates a database file of bbolt, etcd's storage engine (docs/internals/formats/etcd-snapshot.md). The file is
/// streamed from start to end, but its first pages contain the root page and the page count. So the constructor makes a
/// first pass to compute those.
/// </summary>
internal sealed class BoltFile
{
    /// <summary>The approximate size of each chunk that <see cref="Read"/> yields.</summary>
    private const int ChunkLength = 64 << 10;

    private const uint Magic = 0xED0CDAED;
    private const uint Version = 2;

    /// <summary>The page with the list of free pages, which is empty. It follows the two meta pages.</summary>
    private const ulong FreePage = 2;

    private readonly IReadOnlyList<BoltBucket> _buckets;

    // The root's page and the number of pages. Both are 0 during the first pass.
    private ulong _root;
    private ulong _count;

    /// <summary>Computes the layout of a file.</summary>
    /// <param name="buckets">Its buckets, in the order of their names.</param>
    public BoltFile(IReadOnlyList<BoltBucket> buckets, CancellationToken stop = default)
    {
        _buckets = buckets;
        foreach (var _ in Read())
        {
            stop.ThrowIfCancellationRequested();
        }
    }

    /// <summary>Its length in bytes.</summary>
    public long Length => (long)_count * BoltPages.Length;

    /// <summary>Generates the file's bytes in chunks. Each is valid until the next one is read.</summary>
    public IEnumerable<ReadOnlyMemory<byte>> Read()
    {
        var pages = new BoltPages();
        WriteMeta(pages);
        WriteMeta(pages);
        pages.Begin(BoltPageKind.Free, elements: 0, bytes: 0);
        pages.End();

        // Each bucket is a tree. The root tree has a row for each, and the flag 1 marks such a row as a bucket.
        var root = new BoltTree(pages, flags: 1);
        foreach (var bucket in _buckets)
        {
            var tree = new BoltTree(pages, flags: 0);
            foreach (var row in bucket.Rows)
            {
                tree.Add(row.Key.Span, row.Value.Span);
                if (pages.Written.Length >= ChunkLength)
                {
                    yield return pages.Written;
                    pages.Clear();
                }
            }

            root.Add(Encoding.UTF8.GetBytes(bucket.Name), BucketAt(tree.End()));
        }

        var rootPage = root.End();
        var count = pages.Count;
        Expect.That(_count == 0 || (_root, _count) == (rootPage, count), "a file is written as it was laid out");
        _root = rootPage;
        _count = count;
        yield return pages.Written;
    }

    /// <summary>The value of a bucket's row: its root page, and a sequence counter that stays 0.</summary>
    private static byte[] BucketAt(ulong page)
    {
        var bucket = new byte[2 * sizeof(ulong)];
        BinaryPrimitives.WriteUInt64LittleEndian(bucket, page);
        return bucket;
    }

    /// <summary>
    /// Writes one of the two meta pages, which have the same content. bbolt updates them alternately, and uses the
    /// newer valid one.
    /// </summary>
    private void WriteMeta(BoltPages pages)
    {
        var number = pages.Begin(BoltPageKind.Meta, elements: 0, bytes: 0);
        // The fields of bbolt's struct meta, which a checksum follows.
        Span<byte> meta = stackalloc byte[56];
        BinaryPrimitives.WriteUInt32LittleEndian(meta, Magic);
        BinaryPrimitives.WriteUInt32LittleEndian(meta[4..], Version);
        BinaryPrimitives.WriteUInt32LittleEndian(meta[8..], BoltPages.Length); // page size
        BinaryPrimitives.WriteUInt32LittleEndian(meta[12..], 0); // flags
        BinaryPrimitives.WriteUInt64LittleEndian(meta[16..], _root);
        BinaryPrimitives.WriteUInt64LittleEndian(meta[24..], 0); // the root's sequence counter
        BinaryPrimitives.WriteUInt64LittleEndian(meta[32..], FreePage);
        BinaryPrimitives.WriteUInt64LittleEndian(meta[40..], _count);
        BinaryPrimitives.WriteUInt64LittleEndian(meta[48..], number); // transaction id
        pages.Bytes(meta);
        pages.U64(HashOf(meta));
        pages.End();
    }

    /// <summary>FNV-1a with 64 bits.</summary>
    private static ulong HashOf(ReadOnlySpan<byte> bytes)
    {
        var hash = 0xcbf29ce484222325;
        foreach (var one in bytes)
        {
            hash = (hash ^ one) * 0x100000001b3;
        }

        return hash;
    }
}
