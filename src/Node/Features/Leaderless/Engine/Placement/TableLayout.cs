using System.Collections.Immutable;
using System.Text;

namespace RaftCluster.Node.Features.Leaderless;

/// <summary>
/// The layout of a placed table: a table without a leader that is split into partitions, each of which is stored on
/// only some members. It says which disks own each partition. Nodes exchange only committed ones, and the highest
/// version wins.
/// </summary>
/// <param name="Version">
/// Rises with each change. Its upper bits are the cluster's epoch, which a recovery raises, and its lower bits a count.
/// </param>
/// <param name="Partitions">The layouts, by the partitions' numbers.</param>
internal sealed record TableLayout(long Version, ImmutableArray<PartitionLayout> Partitions)
{
    /// <summary>The <see cref="AwaitedBackup"/> of a table that has its rows.</summary>
    public const long NoBackup = 0;

    private const byte Format = 1;
    private const int CountBits = 40;

    /// <summary>
    /// Whether the cluster was restored without this table's rows, and they are not loaded from the backup yet.
    /// </summary>
    public bool IsLoading => AwaitedBackup != NoBackup;

    /// <summary>When the backup with those rows was made, in ticks (UTC), or <see cref="NoBackup"/>.</summary>
    public long AwaitedBackup { get; init; }

    /// <summary>
    /// The greatest number of owners that a partition has, or will have after its move (<c>Next</c>). It is computed
    /// once, so a <c>with</c> expression does not update it.
    /// </summary>
    public int MaxReplicas { get; } = Partitions.Max(layout => Math.Max(layout.Owners.Length, layout.Next.Length));

    /// <summary>The epoch in which this layout was made.</summary>
    public int Epoch => (int)(Version >> CountBits);

    /// <summary>Builds the first layout of an epoch from the owners of each partition.</summary>
    public static TableLayout First(int epoch, IEnumerable<ImmutableArray<Disk>> owners) =>
        new(
            FirstVersionOf(epoch),
            [.. owners.Select(disks => new PartitionLayout(FirstVersionOf(epoch), disks, Next: []))]
        );

    /// <summary>Reads only the version, after the format byte. For other bytes, <c>Read</c> throws the error.</summary>
    /// <exception cref="InvalidDataException">The bytes are not a layout that this release knows.</exception>
    public static long VersionOf(ReadOnlySpan<byte> encoded) =>
        encoded is [Format, ..] && encoded.Length > sizeof(long)
            ? BitConverter.ToInt64(encoded[1..])
            : Read(encoded).Version;

    /// <summary>
    /// The next version. It is above all versions of earlier epochs, including those that a recovery has lost.
    /// </summary>
    public long NextVersion(int epoch) => Math.Max(Version + 1, FirstVersionOf(epoch));

    /// <summary>
    /// Encodes the layout, as docs/internals/formats/copies.md describes. Each disk is written once, and the partitions
    /// refer to it by its index.
    /// </summary>
    public byte[] Encode()
    {
        var disks = Partitions.SelectMany(layout => layout.AllDisks).Distinct().ToList();
        var numbers = disks.Index().ToDictionary(one => one.Item, one => one.Index);
        using var bytes = new MemoryStream();
        using var writer = new BinaryWriter(bytes);
        writer.Write(Format);
        writer.Write(Version);
        writer.Write7BitEncodedInt64(AwaitedBackup);
        writer.Write7BitEncodedInt(disks.Count);
        foreach (var disk in disks)
        {
            writer.Write(disk.Node);
            writer.Write(disk.Id);
        }

        writer.Write7BitEncodedInt(Partitions.Length);
        foreach (var layout in Partitions)
        {
            // Store the distance from the table's version, which usually needs fewer bytes than the version itself.
            writer.Write7BitEncodedInt64(Version - layout.Version);
            Write(layout.Owners);
            Write(layout.Next);
        }

        return bytes.ToArray();

        void Write(ImmutableArray<Disk> set)
        {
            writer.Write((byte)set.Length);
            foreach (var disk in set)
            {
                writer.Write7BitEncodedInt(numbers[disk]);
            }
        }
    }

    /// <summary>Reads what <see cref="Encode"/> wrote.</summary>
    /// <exception cref="InvalidDataException">The bytes are not a valid layout.</exception>
    public static TableLayout Read(ReadOnlySpan<byte> bytes)
    {
        try
        {
            using var reader = new BinaryReader(new MemoryStream(bytes.ToArray()), Encoding.UTF8);
            return reader.ReadByte() == Format
                ? Read(reader)
                : throw new InvalidDataException("a table's partition layout was written by a newer version");
        }
        catch (Exception broken) when (broken is IOException or FormatException or ArgumentException)
        {
            throw new InvalidDataException("a table's partition layout is corrupt", broken);
        }
    }

    // A version is epoch × 2^40 + count, so every version of a later epoch is above all those of an earlier one.
    private static long FirstVersionOf(int epoch) => ((long)epoch << CountBits) + 1;

    private static TableLayout Read(BinaryReader reader)
    {
        var version = reader.ReadInt64();
        var awaited = reader.Read7BitEncodedInt64();
        var disks = ReadArray(reader.Read7BitEncodedInt(), () => new Disk(reader.ReadString(), reader.ReadUInt64()));
        var partitions = ReadArray(
            reader.Read7BitEncodedInt(),
            () => new PartitionLayout(version - reader.Read7BitEncodedInt64(), Owners: ReadDisks(), Next: ReadDisks())
        );
        return new TableLayout(version, partitions) { AwaitedBackup = awaited };

        // Unlike the indexer, ElementAt throws an ArgumentException for a bad index, which is reported as damage.
        ImmutableArray<Disk> ReadDisks() =>
            ReadArray(reader.ReadByte(), () => disks.AsEnumerable().ElementAt(reader.Read7BitEncodedInt()));

        static ImmutableArray<T> ReadArray<T>(int count, Func<T> read) =>
            [.. Enumerable.Range(0, count).Select(_ => read())];
    }
}
