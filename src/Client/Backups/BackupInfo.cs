using System.Buffers.Binary;
using System.Security.Cryptography;
using System.Text.Json;

namespace RaftCluster.Client;

/// <summary>The header of a backup file.</summary>
public sealed record BackupInfo
{
    /// <summary>
    /// The newest format that this client reads. Formats 2 and 3 have the rows of tables without a leader too.
    /// </summary>
    internal const int Format = 3;

    private const int SegmentFormat = 4;
    private const int PartialFormat = 5;

    // A header is the magic word (8 bytes), the format (4), the length of the JSON (4), the JSON of this record, and
    // the SHA-256 of all that.
    private const int FixedBytes = 8 + 4 + 4;
    private const int HashBytes = 32;
    private const int MaximumHeader = 64 << 20;

    /// <summary><c>full</c>, or <c>increment</c>: what happened since a revision.</summary>
    public required string Kind { get; init; }

    /// <summary>The cluster's name.</summary>
    public required string Cluster { get; init; }

    /// <summary>The cluster's id.</summary>
    public required string ClusterId { get; init; }

    /// <summary>The cluster's epoch, which changes when the cluster is restored from a backup.</summary>
    public required int Epoch { get; init; }

    /// <summary>The node that made it.</summary>
    public required string Node { get; init; }

    /// <summary>When the backup was made, by that node's clock.</summary>
    public required DateTimeOffset CreatedAt { get; init; }

    /// <summary>For an incremental backup: it contains every revision after this one.</summary>
    public long? Since { get; init; }

    /// <summary>The last revision in the backup.</summary>
    public required long Revision { get; init; }

    /// <summary>The running hash over all that happened up to that revision.</summary>
    public required string StateHash { get; init; }

    /// <summary>
    /// The files that the backup contains: the store's and, from format 2 on, the rows of tables without a leader. An
    /// incremental backup has only the latter.
    /// </summary>
    public IReadOnlyList<BackupFileInfo> Files
    {
        get => field ?? []; // What is read from JSON without it has null here.
        init;
    }

    /// <summary>
    /// In a local backup, the leaderless tables that had too few replicas at its start, so that rows may be missing.
    /// </summary>
    public IReadOnlyList<string> IncompleteTables
    {
        get => field ?? [];
        init;
    }

    private static ReadOnlySpan<byte> Magic => "RAFTBKUP"u8;

    /// <summary>Reads the header from the start of a backup.</summary>
    /// <exception cref="InvalidDataException">
    /// The data is not a backup, its header is damaged, or a newer version made it.
    /// </exception>
    public static BackupInfo Read(Stream backup)
    {
        ArgumentNullException.ThrowIfNull(backup);
        var start = new byte[FixedBytes];
        backup.ReadAtLeast(start, start.Length, throwOnEndOfStream: false);
        var rest = new byte[LengthOf(start) - FixedBytes];
        backup.ReadAtLeast(rest, rest.Length, throwOnEndOfStream: false);
        return Parse([.. start, .. rest]);
    }

    /// <summary>Returns the length of the header that <see cref="Parse"/> reads.</summary>
    /// <returns>0 if more bytes are needed.</returns>
    /// <exception cref="InvalidDataException">It is no backup, or a newer version made it.</exception>
    internal static int LengthOf(ReadOnlySpan<byte> start)
    {
        if (start.Length < FixedBytes)
        {
            return 0;
        }

        if (!start[..8].SequenceEqual(Magic))
        {
            throw new InvalidDataException("it is not a backup: its header is wrong");
        }

        var format = BinaryPrimitives.ReadInt32LittleEndian(start[8..]);
        var length = BinaryPrimitives.ReadInt32LittleEndian(start[12..]);
        if (format is SegmentFormat or PartialFormat)
        {
            var kind = format == PartialFormat ? "a partial backup" : "a segment of an archive";
            throw new InvalidDataException($"it is {kind}, and a complete backup is needed");
        }

        if (format is < 1 or > Format)
        {
            throw new InvalidDataException($"it has backup format {format}; this version reads formats 1 to {Format}");
        }

        if (length is < 2 or > MaximumHeader)
        {
            throw new InvalidDataException("it is corrupt: its header has an impossible length");
        }

        return FixedBytes + length + HashBytes;
    }

    /// <exception cref="InvalidDataException">It is damaged.</exception>
    internal static BackupInfo Parse(ReadOnlySpan<byte> start)
    {
        var json = start[FixedBytes..^HashBytes];
        if (!SHA256.HashData(start[..^HashBytes]).AsSpan().SequenceEqual(start[^HashBytes..]))
        {
            throw new InvalidDataException("it is corrupt: its header does not match its checksum");
        }

        try
        {
            return JsonSerializer.Deserialize(json, ClientJson.Default.BackupInfo)
                ?? throw new JsonException("the header is JSON null");
        }
        catch (JsonException unread)
        {
            throw new InvalidDataException($"its header can't be read: {unread.Message}", unread);
        }
    }
}

/// <summary>A file of the store in a backup.</summary>
/// <param name="Name">Its name.</param>
/// <param name="Length">Its length in bytes.</param>
public sealed record BackupFileInfo(string Name, long Length);
