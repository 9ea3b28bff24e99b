using System.Numerics;
using System.Text;

namespace RaftCluster.Tests.Node.Fuzzing;

/// <summary>Makes an input by a few random edits of one in the corpus.</summary>
internal sealed class Mutator(Random random, List<byte[]> corpus)
{
    private const int MaxLength = 4096;

    private static readonly string[] _words =
    [
        .. "\"'\\,;:.-+eE0[]{}= \t\r\n\0é\uFEFF".Select(static letter => $"{letter}"),
        .. """null true "" [] {} \ud800 \u0000 😀 1e400 9999-12-31 0001-01-01""".Split(' '),
    ];

    public byte[] Next()
    {
        var input = Pick(corpus);
        for (var edits = 1 << random.Next(3); edits > 0; edits--)
        {
            var at = random.Next(input.Length + 1);
            var inserted = Insertion(input.AsSpan(at));
            // Overwriting keeps the lengths that a binary format states.
            var removed = Pick([inserted.Length, inserted.Length, 0, 1, random.Next(16)]);
            input = [.. input.AsSpan(0, at), .. inserted, .. input.AsSpan(Math.Min(at + removed, input.Length))];
        }

        return input.Length > MaxLength ? input[..MaxLength] : input;
    }

    private byte[] Insertion(ReadOnlySpan<byte> rest) =>
        random.Next(10) switch
        {
            0 => [],
            1 when rest is [var next, ..] => [(byte)(next ^ (1 << random.Next(8)))],
            2 when rest is [var next, ..] => [(byte)(next + random.Next(-4, 5))],
            3 when rest is [var next, ..] => [.. Enumerable.Repeat(next, random.Next(2 << random.Next(11)))],
            4 => Encoding.UTF8.GetBytes(Pick(_words)),
            5 => Encoding.UTF8.GetBytes($"{Boundary()}"),
            6 => Boundary().ToByteArray(isUnsigned: true, isBigEndian: random.Next(4) == 0),
            7 => Varint(Boundary()),
            8 when Pick(corpus) is var other => [.. other.Skip(random.Next(other.Length)).Take(random.Next(64))],
            _ => [(byte)random.Next(256)],
        };

    private BigInteger Boundary() => (BigInteger.One << Pick([0, 7, 8, 16, 31, 32, 53, 63, 64])) + random.Next(-1, 2);

    private static byte[] Varint(BigInteger number) =>
        number < 128 ? [(byte)number] : [(byte)((number & 127) | 128), .. Varint(number >> 7)];

    private T Pick<T>(IReadOnlyList<T> items) => items[random.Next(items.Count)];
}
