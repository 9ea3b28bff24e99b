using System.Buffers;
using System.IO.Pipelines;
using System.Text;
using System.Text.Unicode;
using RaftCluster.Shared;

namespace RaftCluster.Cli;

/// <summary>
/// The text of an import's file, as valid UTF-8 without a byte-order mark. A read throws
/// <see cref="InvalidDataException"/> at bytes that are not in the file's encoding.
/// </summary>
internal sealed class Utf8Text : SequentialStream
{
    private const int BufferSize = 32 << 10;

    private readonly Stream _file;
    private readonly StreamReader _text;
    private readonly Encoder _encoder = Encoding.UTF8.GetEncoder();
    private readonly char[] _characters = new char[BufferSize];
    private readonly byte[] _bytes = new byte[Encoding.UTF8.GetMaxByteCount(BufferSize)];
    private Memory<byte> _unread;

    private Utf8Text(Stream file, StreamReader text) => (_file, _text) = (file, text);

    /// <inheritdoc/>
    public override bool CanRead => true;

    /// <inheritdoc/>
    public override int Read(Span<byte> buffer)
    {
        try
        {
            while (_unread.IsEmpty && _text.Read(_characters.AsSpan()) is > 0 and var count)
            {
                Encode(count);
            }
        }
        catch (DecoderFallbackException invalid)
        {
            throw WrongEncoding(invalid);
        }

        return Take(buffer);
    }

    /// <inheritdoc/>
    public override async ValueTask<int> ReadAsync(Memory<byte> buffer, CancellationToken cancellationToken = default)
    {
        try
        {
            while (_unread.IsEmpty && await _text.ReadAsync(_characters, cancellationToken) is > 0 and var count)
            {
                Encode(count);
            }
        }
        catch (DecoderFallbackException invalid)
        {
            throw WrongEncoding(invalid);
        }

        return Take(buffer.Span);
    }

    /// <inheritdoc/>
    public override Task<int> ReadAsync(byte[] buffer, int offset, int count, CancellationToken cancellationToken) =>
        ReadAsync(buffer.AsMemory(offset, count), cancellationToken).AsTask();

    /// <summary>Opens the text of a file or a pipe, which stays open when the result is disposed.</summary>
    /// <param name="file">The bytes.</param>
    /// <param name="stated">The encoding that <c>--encoding</c> names; null for UTF-8.</param>
    /// <param name="cancellation">Cancels the call.</param>
    /// <exception cref="InvalidDataException">The first bytes show that the input would be misread.</exception>
    internal static async Task<Stream> OpenAsync(Stream file, Encoding? stated, CancellationToken cancellation)
    {
        var (start, whole) = await PeekAsync(file, stated is null ? 4 : 256 << 10, cancellation);
        var mistake = start switch
        {
            [0x1F, 0x8B, ..] => "is compressed: unpack it first, for example with 'gunzip -c FILE | raftctl …'",
            [(byte)'P', (byte)'K', 3, 4, ..] => "is a workbook or a ZIP archive: save it as CSV, or unpack it",
            [not 0, 0, ..] or [0, not 0, ..] when stated is null or { IsSingleByte: true } =>
                $"{TextFile.Unmarked}: specify --encoding {(start[0] == 0 ? "utf-16be" : "utf-16")}",
            _ when stated is { IsSingleByte: true } && MixOf(file, start) is { } mix => mix,
            _ when stated is { IsSingleByte: true } && IsUtf8BeyondAscii(start) =>
                $"is UTF-8, and not {stated.WebName}: leave out --encoding",
            _ => null,
        };

        // For the mark of UTF-8, a reader of another encoding would switch to a decoder that hides invalid bytes.
        return mistake is null
            ? new Utf8Text(file, TextFile.Open(whole, start is [0xEF, 0xBB, 0xBF, ..] ? null : stated, BufferSize))
            : throw new InvalidDataException($"the file {mistake}");
    }

    /// <summary>Reads the first bytes, and returns them with a stream that begins with them again.</summary>
    internal static async Task<(byte[] Start, Stream Whole)> PeekAsync(
        Stream input,
        int count,
        CancellationToken cancellation
    )
    {
        var reader = PipeReader.Create(input, new(bufferSize: BufferSize, leaveOpen: true));
        var read = await reader.ReadAtLeastAsync(count, cancellation);
        var start = read.Buffer.ToArray();
        reader.AdvanceTo(read.Buffer.Start);
        return (start, reader.AsStream());
    }

    /// <inheritdoc/>
    protected override void Dispose(bool disposing)
    {
        if (disposing)
        {
            _text.Dispose();
        }

        base.Dispose(disposing);
    }

    // Any bytes are valid in an encoding of single bytes, but its text is hardly ever valid UTF-8 too.
    private static bool IsUtf8BeyondAscii(byte[] start) =>
        Utf8.ToUtf16(
            start,
            new char[start.Length],
            out var bytes,
            out var characters,
            replaceInvalidSequences: false,
            isFinalBlock: false
        )
            is not OperationStatus.InvalidData
        && characters < bytes;

    /// <summary>Describes a file with lines in UTF-8 and lines in another encoding; null for any other.</summary>
    /// <param name="file">The file, which keeps its position.</param>
    /// <param name="start">What is examined instead if the file is a pipe.</param>
    private static string? MixOf(Stream file, byte[] start)
    {
        using var lines = new MemoryStream(start, 0, start.AsSpan().LastIndexOf((byte)'\n') + 1);
        var bytes = file.CanSeek ? file : lines;
        var position = bytes.Position;
        bytes.Position = 0;
        using var text = new StreamReader(bytes, Encoding.Latin1, false, BufferSize, leaveOpen: true);
        long? utf8 = null;
        long? other = null;
        for (var number = 1L; (utf8 is null || other is null) && text.ReadLine() is { } line; number++)
        {
            var octets = Ascii.IsValid(line) ? [] : Encoding.Latin1.GetBytes(line);
            if (!Utf8.IsValid(octets))
            {
                other ??= number;
            }
            else if (Encoding.UTF8.GetString(octets).Any(IsCommon))
            {
                utf8 ??= number;
            }
        }

        bytes.Position = position;
        return utf8 is null || other is null
            ? null
            : $"mixes encodings: line {utf8} is UTF-8 and line {other} is not. Mend line {other} and any like it";

        // Other encodings form rare letters by chance, as windows-1252 does with the end of NESTLÉ®.
        static bool IsCommon(char letter) =>
            letter is (>= '\u00A0' and <= '\u017F') or (>= '\u0391' and <= '\u045F') or >= '\u0800';
    }

    private void Encode(int count) =>
        _unread = _bytes.AsMemory(0, _encoder.GetBytes(_characters.AsSpan(0, count), _bytes, flush: false));

    private int Take(Span<byte> buffer)
    {
        var count = Math.Min(_unread.Length, buffer.Length);
        _unread.Span[..count].CopyTo(buffer);
        _unread = _unread[count..];
        return count;
    }

    private InvalidDataException WrongEncoding(DecoderFallbackException invalid) =>
        new(
            _text.CurrentEncoding is UTF8Encoding && MixOf(_file, []) is { } mix
                ? $"the file {mix}. Only a file in an encoding such as shift_jis or gbk needs --encoding instead"
                : $"{TextFile.Describe(invalid, _file, _text.CurrentEncoding)}: specify the file's encoding, as in "
                    + "--encoding windows-1252",
            invalid
        );
}
