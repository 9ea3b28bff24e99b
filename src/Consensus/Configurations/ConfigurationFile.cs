using System.Buffers.Binary;
using RaftCluster.Node.Consensus.Log.Disk;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Consensus.Configurations;

/// <summary>Encodes and decodes the file of the <see cref="ConfigurationStore"/>.</summary>
/// <remarks>
/// From state version 11 on, the file's version is the highest state version in it. Every release checks that number
/// before it opens the log or the rows, and the file is written before the log gets an entry of that version. So a
/// release that is too old refuses the directory, and never meets an entry that it can't apply.
/// </remarks>
internal static class ConfigurationFile
{
    private const int PlainVersion = 1;
    private const int FirstStateVersionAsVersion = 11;

    // The file's layout: magic (8 bytes), version (4), count (4); for each configuration its index (8), term (8),
    // length (4) and bytes; a checksum (8) of all that.
    private const int VersionOffset = 8;
    private const int CountOffset = 12;
    private const int HeaderLength = 16;
    private const int ChecksumLength = 8;

    private static ReadOnlySpan<byte> Magic => "RAFTCONF"u8;

    public static byte[] Encode(ConfigurationAt[] known)
    {
        var payloads = known.Select(one => ConfigurationCodec.Encode(one.Configuration)).ToArray();

        // Each configuration follows its index, its term and its length, which take 8 + 8 + 4 = 20 bytes.
        var bytes = new byte[HeaderLength + payloads.Sum(payload => 8 + 8 + 4 + payload.Length) + ChecksumLength];
        var writer = new SpanWriter(bytes);
        writer.Bytes(Magic);
        writer.U32((uint)VersionOf(known));
        writer.U32((uint)known.Length);
        foreach (var (one, payload) in known.Zip(payloads))
        {
            writer.I64(one.Index);
            writer.I64(one.Term);
            writer.LongBytes(payload);
        }

        SmallFile.WriteChecksum(bytes);
        return bytes;
    }

    private static int VersionOf(ConfigurationAt[] known) =>
        known.Max(static one => one.Configuration.StateVersion) is >= FirstStateVersionAsVersion and var highest
            ? highest
            : PlainVersion;

    private static bool IsIntact(ReadOnlySpan<byte> bytes) =>
        bytes.Length >= HeaderLength + ChecksumLength
        && bytes[..VersionOffset].SequenceEqual(Magic)
        && SmallFile.HasValidChecksum(bytes);

    /// <summary>
    /// Says what is in the file that only a newer version of the program writes, so that it is not reported as damage.
    /// Null if there is nothing of that kind, or if the file is damaged.
    /// </summary>
    public static string? NewerFormat(ReadOnlySpan<byte> bytes)
    {
        if (!IsIntact(bytes))
        {
            return null;
        }

        if (BinaryPrimitives.ReadInt32LittleEndian(bytes[VersionOffset..]) is > EntryCodec.Format and var version)
        {
            return $"state version {version}";
        }

        // Stop at the first configuration of a newer format. The rest need not be read.
        var reader = SpanReader.OfUntrusted(bytes[HeaderLength..^ChecksumLength]);
        try
        {
            for (var left = BinaryPrimitives.ReadInt32LittleEndian(bytes[CountOffset..]); left > 0; left--)
            {
                var index = reader.I64();
                _ = reader.I64(); // The term.
                if (ConfigurationCodec.NewerFormat(reader.LongSlice()) is { } newer)
                {
                    return $"a configuration of format {newer} at index {index}";
                }
            }
        }
        catch (InvalidDataException)
        {
            // The file is damaged, not newer.
        }

        return null;
    }

    /// <summary>Parses the file; null if it is damaged.</summary>
    public static ConfigurationAt[]? Decode(ReadOnlySpan<byte> bytes)
    {
        if (!IsIntact(bytes))
        {
            return null;
        }

        try
        {
            var reader = SpanReader.OfUntrusted(bytes[HeaderLength..^ChecksumLength]);
            var known = new List<ConfigurationAt>();
            for (var left = BinaryPrimitives.ReadInt32LittleEndian(bytes[CountOffset..]); left > 0; left--)
            {
                var index = reader.I64();
                var term = reader.I64();
                known.Add(new ConfigurationAt(index, term, ConfigurationCodec.Decode(reader.LongSlice())));
            }

            return known.Count > 0 && reader.Remaining == 0 ? known.ToArray() : null;
        }
        catch (InvalidDataException)
        {
            return null;
        }
    }
}
