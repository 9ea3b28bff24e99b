using System.Buffers;
using System.Text;

namespace RaftCluster.Shared;

/// <summary>
/// Reads short text files as editors save them: in UTF-8 or UTF-16, with or without a byte-order mark. This source is
/// compiled into the node, the client and raftctl.
/// </summary>
internal static class TextFile
{
    /// <summary>
    /// Far more than options, tokens or certificates need. The limit keeps a backup or a device that is named by
    /// mistake from filling the memory.
    /// </summary>
    private const int MaxBytes = 16 << 20;

    /// <summary>What is wrong with a file that has a zero among its first two bytes.</summary>
    public const string Unmarked = "is UTF-16 without a byte-order mark, or is not text";

    // It must have a preamble. Otherwise a reader that finds the mark switches to a decoder that hides invalid bytes.
    private static readonly UTF8Encoding _strict = new(
        encoderShouldEmitUTF8Identifier: true,
        throwOnInvalidBytes: true
    );

    /// <summary>Turns bytes into text. A byte-order mark selects UTF-8, UTF-16 or UTF-32.</summary>
    /// <param name="bytes">The bytes, which the reader closes.</param>
    /// <param name="unmarked">
    /// The encoding without a mark; null for UTF-8 that throws <see cref="DecoderFallbackException"/> if it is invalid.
    /// </param>
    /// <param name="bufferSize">How many bytes are read at once.</param>
    public static StreamReader Open(Stream bytes, Encoding? unmarked = null, int bufferSize = 1024) =>
        new(bytes, unmarked ?? _strict, detectEncodingFromByteOrderMarks: true, bufferSize);

    /// <summary>Describes invalid bytes, as in <c>line 3 is not UTF-8 (byte 0xFC)</c>.</summary>
    /// <param name="invalid">What a reader threw.</param>
    /// <param name="bytes">Its input. The exception has no line, so this is read again, unless it is a pipe.</param>
    /// <param name="encoding">Its encoding.</param>
    public static string Describe(DecoderFallbackException invalid, Stream bytes, Encoding encoding)
    {
        var what = $"is not {encoding.WebName.ToUpperInvariant()} (byte 0x{invalid.BytesUnknown?.FirstOrDefault():X2})";
        if (!bytes.CanSeek)
        {
            return $"the input {what}";
        }

        bytes.Position = 0;
        var marking = (Encoding)encoding.Clone();
        marking.DecoderFallback = new DecoderReplacementFallback("\uFFFF");
        using var text = new StreamReader(bytes, marking, leaveOpen: true);
        var line = 1L;
        while (text.Read() is not (-1 or 0xFFFF) and var character)
        {
            line += character == '\n' ? 1 : 0;
        }

        return $"line {line} {what}";
    }

    /// <summary>Reads the raw bytes of a file.</summary>
    /// <exception cref="IOException">It can't be read, is a folder, or is too long.</exception>
    /// <exception cref="UnauthorizedAccessException">It may not be read.</exception>
    public static byte[] ReadBytes(string path) => ReadBytes(path, out _);

    /// <summary>Reads the raw bytes of a file, and tells whether it is a pipe, which can be read only once.</summary>
    /// <inheritdoc cref="ReadBytes(string)"/>
    public static byte[] ReadBytes(string path, out bool isPipe)
    {
        try
        {
            using var file = File.OpenRead(path);
            isPipe = !file.CanSeek;
            var content = new ArrayBufferWriter<byte>();
            while (file.Read(content.GetSpan(4096)) is var count and > 0)
            {
                content.Advance(count);
                if (content.WrittenCount > MaxBytes)
                {
                    throw new IOException(
                        $"{path} has more than {MaxBytes >> 20} MiB, but a short text file is expected"
                    );
                }
            }

            return content.WrittenSpan.ToArray();
        }
        catch (UnauthorizedAccessException) when (Directory.Exists(path))
        {
            // .NET says "access is denied", and people look for permissions.
            throw new IOException($"{path} is a directory, but a file is expected");
        }
    }

    /// <summary>Reads a file as text. Invalid bytes become U+FFFD.</summary>
    /// <inheritdoc cref="ReadBytes(string)"/>
    public static string Read(string path) => Decode(ReadBytes(path));

    /// <summary>Decodes a file's content. Invalid bytes become U+FFFD.</summary>
    public static string Decode(ReadOnlyMemory<byte> content) => Encoding.UTF8.GetString(Utf8(content).Span);

    /// <summary>
    /// Converts content to UTF-8 without a byte-order mark. Content that is already UTF-8 is not copied.
    /// </summary>
    public static ReadOnlyMemory<byte> Utf8(ReadOnlyMemory<byte> content)
    {
        var (encoding, mark) = EncodingOf(content.Span);
        content = content[mark..];
        return encoding is null ? content : Encoding.Convert(encoding, Encoding.UTF8, content.ToArray());
    }

    /// <summary>Checks that the bytes are valid UTF-8.</summary>
    /// <returns>Null if they are; otherwise a message such as <c>is not UTF-8: byte 155, in line 3</c>.</returns>
    public static string? FindUtf8Error(ReadOnlySpan<byte> utf8)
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

    /// <summary>Detects the encoding from the first bytes.</summary>
    /// <returns>The encoding (null for UTF-8) and the length of the byte-order mark.</returns>
    public static (Encoding? Encoding, int Mark) EncodingOf(ReadOnlySpan<byte> content) =>
        content switch
        {
            [0xEF, 0xBB, 0xBF, ..] => (null, 3),
            [0xFF, 0xFE, 0, 0, ..] => (Encoding.UTF32, 4),
            [0xFF, 0xFE, ..] => (Encoding.Unicode, 2),
            [0xFE, 0xFF, ..] => (Encoding.BigEndianUnicode, 2),
            // UTF-16 without a mark: our files start with ASCII and contain no NUL.
            [not 0, 0, ..] => (Encoding.Unicode, 0),
            [0, not 0, ..] => (Encoding.BigEndianUnicode, 0),
            _ => (null, 0),
        };
}
