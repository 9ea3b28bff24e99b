using System.Buffers;
using System.Text;

namespace RaftCluster.Shared;

/// <summary>
/// Text as people's programs save it: with or without a byte-order mark, in UTF-8 or, as Windows does, in UTF-16. This source is compiled
/// into the node, the client and raftctl.
/// </summary>
internal static class TextFile
{
    /// <summary>Far more than any options, tokens or certificates take. A backup or a device that is named by mistake must not fill the memory.</summary>
    private const int MostBytes = 16 << 20;

    /// <summary>A file as it is, byte by byte.</summary>
    /// <exception cref="IOException">It can't be read, is a folder, or is too long.</exception>
    /// <exception cref="UnauthorizedAccessException">It may not be read.</exception>
    public static byte[] ReadBytes(string path)
    {
        try
        {
            using var file = File.OpenRead(path);
            var content = new ArrayBufferWriter<byte>();
            while (file.Read(content.GetSpan(4096)) is var count and > 0)
            {
                content.Advance(count);
                if (content.WrittenCount > MostBytes)
                {
                    throw new IOException($"{path} has more than {MostBytes >> 20} MiB, and a short text file is expected");
                }
            }

            return content.WrittenSpan.ToArray();
        }
        catch (UnauthorizedAccessException) when (Directory.Exists(path))
        {
            // .NET says "access is denied", and people look for permissions.
            throw new IOException($"{path} is a folder, and a file is expected");
        }
    }

    /// <summary>The text of a file. What is no text becomes U+FFFD.</summary>
    /// <inheritdoc cref="ReadBytes"/>
    public static string Read(string path) => Decode(ReadBytes(path));

    /// <summary>The text of what was read. What is no text becomes U+FFFD.</summary>
    public static string Decode(ReadOnlyMemory<byte> content) => Encoding.UTF8.GetString(Utf8(content).Span);

    /// <summary>What was read as UTF-8 without a mark, for parsers that want that. Other UTF-8 than that stays the memory it is in.</summary>
    public static ReadOnlyMemory<byte> Utf8(ReadOnlyMemory<byte> content)
    {
        var (encoding, mark) = EncodingOf(content.Span);
        content = content[mark..];
        return encoding is null ? content : Encoding.Convert(encoding, Encoding.UTF8, content.ToArray());
    }

    /// <summary>Why UTF-8 is none, with the place.</summary>
    /// <returns>Null when it is: <c>is not UTF-8: byte 155, in line 3</c>.</returns>
    public static string? Fault(ReadOnlySpan<byte> utf8)
    {
        if (FirstInvalid(utf8) is not { } at)
        {
            return null;
        }

        var line = utf8[..at].Count((byte)'\n') + 1;
        return $"is not UTF-8: byte {at + 1}, in line {line}";
    }

    private static int? FirstInvalid(ReadOnlySpan<byte> utf8)
    {
        if (System.Text.Unicode.Utf8.IsValid(utf8))
        {
            return null;
        }

        var at = 0;
        while (Rune.DecodeFromUtf8(utf8[at..], out _, out var length) == OperationStatus.Done)
        {
            at += length;
        }

        return at;
    }

    /// <summary>How text is written, as its first bytes tell.</summary>
    /// <returns>Null for UTF-8, and how long the mark is.</returns>
    public static (Encoding? Encoding, int Mark) EncodingOf(ReadOnlySpan<byte> content) => content switch
    {
        [0xEF, 0xBB, 0xBF, ..] => (null, 3),
        [0xFF, 0xFE, 0, 0, ..] => (Encoding.UTF32, 4),
        [0xFF, 0xFE, ..] => (Encoding.Unicode, 2),
        [0xFE, 0xFF, ..] => (Encoding.BigEndianUnicode, 2),
        // What we read begins with ASCII, and none of it has a NUL.
        [not 0, 0, ..] => (Encoding.Unicode, 0),
        [0, not 0, ..] => (Encoding.BigEndianUnicode, 0),
        _ => (null, 0),
    };
}
