using System.Text;
using nietras.SeparatedValues;

namespace RaftCluster.Cli;

/// <summary>
/// Feeds a file to the parser, the library Sep. Each byte becomes one character, and each cell is decoded afterwards.
/// </summary>
/// <remarks>
/// Sep lets any quote open a quoted section, but spreadsheets only one at the start of a cell. So this reader hides the
/// others, such as that of <c>Monitor 24"</c>, behind a character that no byte becomes.
/// </remarks>
internal sealed class CsvText(Stream utf8, char separator, CsvEscapes? escapes) : TextReader
{
    internal const char HiddenQuote = '\u0122';

    private readonly byte[] _bytes = new byte[4 << 10];
    private Place _place;

    private enum Place
    {
        CellStart,
        Unquoted,
        Quoted,
        AfterQuote,
    }

    // Cells keep their quotes, which tell empty text from null.
    internal SepReaderOptions Parser =>
        new(new Sep(separator))
        {
            HasHeader = false,
            DisableColCountCheck = true,
            DisableQuotesParsing = escapes is CsvEscapes.Backslash or CsvEscapes.Literal,
        };

    internal static string Decode(ReadOnlySpan<char> octets) =>
        Ascii.IsValid(octets)
            ? octets.ToString()
            : Encoding.UTF8.GetString(Encoding.Latin1.GetBytes(octets.ToString().Replace(HiddenQuote, '"')));

    public override int Read(Span<char> buffer) =>
        Widen(buffer[..utf8.Read(_bytes, 0, Math.Min(buffer.Length, _bytes.Length))]);

    public override async ValueTask<int> ReadAsync(Memory<char> buffer, CancellationToken cancellationToken = default)
    {
        var count = await utf8.ReadAsync(_bytes.AsMemory(0, Math.Min(buffer.Length, _bytes.Length)), cancellationToken);
        return Widen(buffer.Span[..count]);
    }

    private int Widen(Span<char> text)
    {
        for (var at = 0; at < text.Length; at++)
        {
            var next = (char)_bytes[at];
            text[at] = next == '"' && _place is Place.Unquoted ? HiddenQuote : next;
            _place = (_place, next) switch
            {
                (Place.Quoted, '"') => Place.AfterQuote,
                (Place.Quoted, _) or (Place.CellStart or Place.AfterQuote, '"') => Place.Quoted,
                (Place.CellStart, ' ' or '\t') or (_, '\r' or '\n') => Place.CellStart,
                _ => next == separator ? Place.CellStart : Place.Unquoted,
            };
        }

        return text.Length;
    }
}
