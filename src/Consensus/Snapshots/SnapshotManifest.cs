using System.Collections.Immutable;
using System.Text;
using RaftCluster.Node.Consensus.Configurations;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Consensus.Snapshots;

/// <summary>A file of a snapshot.</summary>
/// <param name="Name">Its name, without a folder.</param>
/// <param name="Length">Its length in bytes.</param>
internal readonly record struct SnapshotFile(string Name, long Length);

/// <summary>Describes a snapshot: its files, and its position in the log. A leader sends it before the files.</summary>
/// <param name="Id">A random id, so that a partial transfer is never continued with a different snapshot.</param>
/// <param name="Files">Its files, in the order they are sent.</param>
/// <param name="Configuration">The configuration at that position. Its entry may no longer be in any log.</param>
internal sealed record SnapshotManifest(
    UInt128 Id,
    AppliedPosition Position,
    ImmutableArray<SnapshotFile> Files,
    ConfigurationAt Configuration
)
{
    // The id; the index, term, revision and time; the state hash; the number of files.
    private const int FixedLength = 16 + (4 * 8) + 16 + 8;
    private const int MaximumNameLength = 128;

    // What each file takes besides its name: the name's length, and the file's size.
    private const int BytesPerFile = 1 + sizeof(long);

    // What precedes the configuration's bytes: its index, its term and its length.
    private const int ConfigurationHeaderLength = (2 * sizeof(long)) + sizeof(uint);

    /// <summary>The length of all files together, in bytes.</summary>
    public long Bytes => Files.Sum(file => file.Length);

    /// <summary>
    /// How many bytes of the snapshot precede an offset in one of its files, including the earlier files.
    /// </summary>
    public long BytesBefore(int file, long offset) => Files.Take(file).Sum(earlier => earlier.Length) + offset;

    /// <summary>
    /// Encodes the manifest for the wire and for the receiver's disk: docs/internals/formats/peer.md.
    /// </summary>
    public byte[] Encode()
    {
        var names = Files.Select(file => Encoding.UTF8.GetBytes(file.Name)).ToArray();
        var configuration = ConfigurationCodec.Encode(Configuration.Configuration);
        var filesLength = names.Sum(name => BytesPerFile + name.Length);
        var bytes = new byte[FixedLength + filesLength + ConfigurationHeaderLength + configuration.Length];
        var writer = new SpanWriter(bytes);
        writer.Hash(Id);
        writer.I64(Position.Index);
        writer.I64(Position.Term);
        writer.I64(Position.Revision);
        writer.I64(Position.Time);
        writer.Hash(Position.StateHash);
        writer.I64(Files.Length);
        foreach (var (file, name) in Files.Zip(names))
        {
            writer.ShortBytes(name);
            writer.I64(file.Length);
        }

        writer.I64(Configuration.Index);
        writer.I64(Configuration.Term);
        writer.LongBytes(configuration);
        return bytes;
    }

    /// <summary>Reads what <see cref="Encode"/> wrote.</summary>
    /// <exception cref="InvalidDataException">
    /// The bytes are not a manifest, or name a file that no snapshot may have.
    /// </exception>
    public static SnapshotManifest Decode(ReadOnlySpan<byte> bytes)
    {
        var reader = SpanReader.OfUntrusted(bytes);
        var id = new UInt128(reader.U64BigEndian(), reader.U64BigEndian());
        var index = reader.I64();
        var term = reader.I64();
        var revision = reader.I64();
        var time = reader.I64();
        var position = new AppliedPosition(index, term, revision, reader.Hash(), time);
        var count = reader.I64();

        // Each file's name has at least one letter.
        var maxCount = reader.Remaining / (BytesPerFile + 1);
        if (index < 1 || term < 1 || count < 1 || count > maxCount)
        {
            throw new InvalidDataException($"invalid snapshot manifest: {count} files at entry {index} of term {term}");
        }

        var files = ImmutableArray.CreateBuilder<SnapshotFile>((int)count);
        var names = new HashSet<string>(StringComparer.OrdinalIgnoreCase); // Some file systems ignore case.
        // Keeps the sum of the files' lengths from overflowing.
        var remaining = long.MaxValue;
        for (var at = 0; at < count; at++)
        {
            var file = new SnapshotFile(reader.ShortText(), reader.I64());
            if (file.Length < 0 || file.Length > remaining || !IsSafeFileName(file.Name) || !names.Add(file.Name))
            {
                throw new InvalidDataException($"invalid snapshot manifest: file '{file.Name}' of {file.Length} bytes");
            }

            remaining -= file.Length;
            files.Add(file);
        }

        var configurationIndex = reader.I64();
        var configurationTerm = reader.I64();
        var configuration = ConfigurationCodec.Decode(reader.LongSlice());
        return reader.Remaining == 0 && configurationIndex >= 0 && configurationIndex <= index
            ? new SnapshotManifest(
                id,
                position,
                files.MoveToImmutable(),
                new ConfigurationAt(configurationIndex, configurationTerm, configuration)
            )
            : throw new InvalidDataException($"invalid snapshot manifest: {reader.Remaining} trailing bytes");
    }

    /// <summary>Whether a name stays in its folder and is not one that this program uses there itself.</summary>
    public static bool IsSafeFileName(string name) =>
        name.Length is > 0 and <= MaximumNameLength
        && name[0] != '.'
        && name.All(letter => char.IsAsciiLetterOrDigit(letter) || letter is '.' or '-' or '_')
        && !name.EndsWith(IncomingSnapshot.PartialSuffix, StringComparison.Ordinal);
}
