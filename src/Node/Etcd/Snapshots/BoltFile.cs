using System.Buffers.Binary;
using System.Text;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Etcd.Snapshots;

/// <summary>A row of a bucket.</summary>
internal readonly record struct BoltRow(ReadOnlyMemory<byte> Key, ReadOnlyMemory<byte> Value);

/// <summary>A bucket of a <see cref="BoltFile"/>.</summary>
/// <param name="Name">Its name.</param>
/// <param name="Rows">Its rows in the order of their keys, each valid until the next one. They are gone through twice, and are the same then.</param>
internal sealed record BoltBucket(string Name, IEnumerable<BoltRow> Rows);

/// <summary>
/// A database file of bbolt, which is what etcd keeps its data in (docs/internals/formats/etcd-snapshot.md). It is
/// written from its beginning to its end. The beginning says where the end is, so all of it is laid out once before.
/// </summary>
internal sealed class BoltFile
{
    /// <summary>About so many bytes come at a time.</summary>
    private const int PieceLength = 64 << 10;

    private const uint Magic = 0xED0CDAED;
    private const uint Version = 2;
    private const ulong FreePage = 2;

    private readonly IReadOnlyList<BoltBucket> _buckets;
    private ulong _root;
    private ulong _count;

    /// <summary>Lays a file out.</summary>
    /// <param name="buckets">Its buckets, in the order of their names.</param>
    /// <param name="stop">Gives up.</param>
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

    /// <summary>Makes its bytes, a piece at a time; each is valid until the next one.</summary>
    public IEnumerable<ReadOnlyMemory<byte>> Read()
    {
        var pages = new BoltPages();
        WriteMeta(pages);
        WriteMeta(pages);
        pages.Begin(BoltPageKind.Free, 0, 0);
        pages.End();
        var root = new BoltTree(pages, flags: 1);
        foreach (var bucket in _buckets)
        {
            var tree = new BoltTree(pages, flags: 0);
            foreach (var row in bucket.Rows)
            {
                tree.Add(row.Key.Span, row.Value.Span);
                if (pages.Written.Length >= PieceLength)
                {
                    yield return pages.Written;
                    pages.Clear();
                }
            }

            root.Add(Encoding.UTF8.GetBytes(bucket.Name), BucketAt(tree.End()));
        }

        var (rootPage, count) = (root.End(), pages.Count);
        Invariant.Holds(_count == 0 || (_root, _count) == (rootPage, count), "a file is written as it was laid out");
        (_root, _count) = (rootPage, count);
        yield return pages.Written;
    }

    private static byte[] BucketAt(ulong page)
    {
        var bucket = new byte[2 * sizeof(ulong)];
        BinaryPrimitives.WriteUInt64LittleEndian(bucket, page);
        return bucket;
    }

    /// <summary>Both pages say the same. bbolt writes them in turn, and goes by the newer one that is whole.</summary>
    private void WriteMeta(BoltPages pages)
    {
        var number = pages.Begin(BoltPageKind.Meta, 0, 0);
        Span<byte> meta = stackalloc byte[56];
        BinaryPrimitives.WriteUInt32LittleEndian(meta, Magic);
        BinaryPrimitives.WriteUInt32LittleEndian(meta[4..], Version);
        BinaryPrimitives.WriteUInt32LittleEndian(meta[8..], BoltPages.Length);
        BinaryPrimitives.WriteUInt32LittleEndian(meta[12..], 0);
        BinaryPrimitives.WriteUInt64LittleEndian(meta[16..], _root);
        BinaryPrimitives.WriteUInt64LittleEndian(meta[24..], 0);
        BinaryPrimitives.WriteUInt64LittleEndian(meta[32..], FreePage);
        BinaryPrimitives.WriteUInt64LittleEndian(meta[40..], _count);
        BinaryPrimitives.WriteUInt64LittleEndian(meta[48..], number);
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
