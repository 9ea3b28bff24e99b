using System.Buffers.Binary;
using System.IO.Hashing;
using RaftCluster.Node.Consensus.Log.Disk;

namespace RaftCluster.Node.Consensus.Log;

/// <summary>A term, and the candidate that this node voted for in it.</summary>
/// <param name="Sequence">How many were saved before it.</param>
/// <param name="VotedFor">An opaque name; empty for no vote.</param>
internal readonly record struct Vote(long Sequence, long Term, ReadOnlyMemory<byte> VotedFor)
{
    /// <summary>The maximum length of the name, in bytes.</summary>
    public const int MaximumName = 64;
}

/// <summary>
/// The format of the vote file: two copies of the same content, a page apart, each in one sector. The second copy is
/// written after the first is on disk. So one copy is intact at any moment, and later damage to one does no harm.
/// </summary>
internal static class VoteFile
{
    public const int CopyBytes = 512;
    public const int SecondCopyOffset = 4096;
    public const int Bytes = SecondCopyOffset + CopyBytes;

    private const int Version = 1;
    private const int NameOffset = 32;
    private const int ChecksumOffset = NameOffset + Vote.MaximumName;

    private static ReadOnlySpan<byte> Magic => "RAFTVOTE"u8;

    public static void Write(Span<byte> target, in Vote vote, long offset)
    {
        // The fields, with their offsets: magic (0), version (8), length of the name (12), sequence (16), term (24),
        // name (32), checksum (96). The checksum is seeded with the copy's offset in the file.
        target[..CopyBytes].Clear();
        Magic.CopyTo(target);
        BinaryPrimitives.WriteInt32LittleEndian(target[8..], Version);
        BinaryPrimitives.WriteInt32LittleEndian(target[12..], vote.VotedFor.Length);
        BinaryPrimitives.WriteInt64LittleEndian(target[16..], vote.Sequence);
        BinaryPrimitives.WriteInt64LittleEndian(target[24..], vote.Term);
        vote.VotedFor.Span.CopyTo(target[NameOffset..]);
        BinaryPrimitives.WriteUInt64LittleEndian(
            target[ChecksumOffset..],
            XxHash3.HashToUInt64(target[..ChecksumOffset], offset)
        );
    }

    /// <summary>Reads one copy.</summary>
    /// <returns>Null when it is not intact.</returns>
    public static Vote? TryRead(ReadOnlySpan<byte> source, long offset)
    {
        if (
            source.Length < CopyBytes
            || !source[..8].SequenceEqual(Magic)
            || XxHash3.HashToUInt64(source[..ChecksumOffset], offset)
                != BinaryPrimitives.ReadUInt64LittleEndian(source[ChecksumOffset..])
            || BinaryPrimitives.ReadInt32LittleEndian(source[8..]) != Version
        )
        {
            return null;
        }

        var length = BinaryPrimitives.ReadInt32LittleEndian(source[12..]);
        return length is < 0 or > Vote.MaximumName
            ? null
            : new Vote(
                BinaryPrimitives.ReadInt64LittleEndian(source[16..]),
                BinaryPrimitives.ReadInt64LittleEndian(source[24..]),
                source.Slice(NameOffset, length).ToArray()
            );
    }

    /// <summary>Reads both copies of an open file.</summary>
    public static (Vote? First, Vote? Second) ReadCopies(IDiskFile file)
    {
        var bytes = new byte[Bytes];
        var read = file.Read(0, bytes);
        return (
            TryRead(bytes.AsSpan(0, Math.Min(read, CopyBytes)), offset: 0),
            TryRead(bytes.AsSpan(SecondCopyOffset, Math.Clamp(read - SecondCopyOffset, 0, CopyBytes)), SecondCopyOffset)
        );
    }

    /// <summary>The newer of the intact copies.</summary>
    /// <exception cref="LogDamageException">Neither can be read.</exception>
    public static Vote Newest(IDiskFile file, Vote? first, Vote? second) =>
        (first, second) switch
        {
            ({ } a, { } b) => a.Sequence >= b.Sequence ? a : b,
            ({ } a, null) => a,
            (null, { } b) => b,
            _ => throw new LogDamageException(
                file.Path,
                offset: 0,
                index: null,
                "neither copy of the term and vote can be read; a node that forgot its vote could vote twice in a term"
            ),
        };

    /// <summary>Called when there is no log. Checks that none was lost: a node that has voted had one.</summary>
    /// <exception cref="LogDamageException">This node has voted before.</exception>
    public static void RequireUnused(IDisk disk, string folder)
    {
        if (!disk.List(folder).Contains(LogFolder.Vote))
        {
            return;
        }

        using var file = disk.Open(Path.Combine(folder, LogFolder.Vote), DiskOpen.Read);
        var (first, second) = ReadCopies(file);
        var vote = Newest(file, first, second);
        // A new file has the sequence 0. A higher one means that a term or a vote was saved since.
        if (vote.Sequence > 0)
        {
            throw new LogDamageException(
                Path.Combine(folder, LogFolder.SegmentName(1)),
                offset: 0,
                index: 1,
                $"all segments are missing, and the vote file beside them is in term {vote.Term}"
            );
        }
    }
}
