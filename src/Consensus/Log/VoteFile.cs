using System.Buffers.Binary;
using System.IO.Hashing;
using RaftCluster.Node.Consensus.Log.Disk;

namespace RaftCluster.Node.Consensus.Log;

/// <summary>A term, and the candidate that this node voted for in it.</summary>
/// <param name="Sequence">Rises with each save, and so tells which of two copies is newer.</param>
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

    // Where the fields of a copy are. It begins with the magic.
    private const int VersionOffset = 8;
    private const int NameLengthOffset = 12;
    private const int SequenceOffset = 16;
    private const int TermOffset = 24;
    private const int NameOffset = 32;
    private const int ChecksumOffset = NameOffset + Vote.MaximumName;

    private static ReadOnlySpan<byte> Magic => "RAFTVOTE"u8;

    /// <summary>Encodes one copy. Its checksum is seeded with the offset that it will have in the file.</summary>
    public static void Write(Span<byte> target, in Vote vote, long offset)
    {
        target[..CopyBytes].Clear();
        Magic.CopyTo(target);
        BinaryPrimitives.WriteInt32LittleEndian(target[VersionOffset..], Version);
        BinaryPrimitives.WriteInt32LittleEndian(target[NameLengthOffset..], vote.VotedFor.Length);
        BinaryPrimitives.WriteInt64LittleEndian(target[SequenceOffset..], vote.Sequence);
        BinaryPrimitives.WriteInt64LittleEndian(target[TermOffset..], vote.Term);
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
            || !source[..Magic.Length].SequenceEqual(Magic)
            || XxHash3.HashToUInt64(source[..ChecksumOffset], offset)
                != BinaryPrimitives.ReadUInt64LittleEndian(source[ChecksumOffset..])
            || BinaryPrimitives.ReadInt32LittleEndian(source[VersionOffset..]) != Version
        )
        {
            return null;
        }

        var length = BinaryPrimitives.ReadInt32LittleEndian(source[NameLengthOffset..]);
        return length is < 0 or > Vote.MaximumName
            ? null
            : new Vote(
                BinaryPrimitives.ReadInt64LittleEndian(source[SequenceOffset..]),
                BinaryPrimitives.ReadInt64LittleEndian(source[TermOffset..]),
                source.Slice(NameOffset, length).ToArray()
            );
    }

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
                $"all log segments are missing, but the vote file shows that this node reached term {vote.Term}"
            );
        }
    }
}
