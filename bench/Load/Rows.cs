namespace RaftCluster.Bench.Load;

/// <summary>The rows of a run: keys of one length that differ in their last digits, and values of one length.</summary>
internal sealed class Rows
{
    /// <summary>The number of distinct values. Equal values then rarely end up in the same compressed block.</summary>
    private const int Values = 1 << 20;

    private readonly int _keySize;
    private readonly byte[] _letters;

    /// <summary>
    /// Generates the letters that values are sliced from. Keys are written on demand, so ten million rows need no
    /// memory here.
    /// </summary>
    /// <param name="count">How many keys; at least 1.</param>
    /// <param name="keySize">The length of a key in bytes; at least 12.</param>
    /// <param name="valueSize">The length of a value in bytes.</param>
    public Rows(int count, int keySize, int valueSize)
    {
        Count = count;
        _keySize = keySize;

        // Printable, so that a gateway that quotes text doesn't pay for escapes; from a fixed seed.
        _letters = new Random(20_26).GetItems("abcdefghijklmnopqrstuvwxyz"u8, Values + valueSize);
    }

    /// <summary>How many keys.</summary>
    public int Count { get; }

    /// <summary>The length of a key in bytes.</summary>
    public int KeySize => _keySize;

    /// <summary>The length of a value in bytes.</summary>
    public int ValueSize => _letters.Length - Values;

    /// <summary>A value; another one each time.</summary>
    public ReadOnlySpan<byte> NextValue() => _letters.AsSpan(Random.Shared.Next(Values), ValueSize);

    /// <summary>One key.</summary>
    public byte[] Key(int row)
    {
        var key = new byte[_keySize];
        WriteKey(row, key);
        return key;
    }

    /// <summary>Writes one key.</summary>
    /// <param name="row">From 0.</param>
    /// <param name="to">As long as a key.</param>
    public static void WriteKey(int row, Span<byte> to)
    {
        var at = to.Length - 1;
        for (var rest = row; rest > 0; rest /= 10)
        {
            to[at--] = (byte)('0' + (rest % 10));
        }

        to[1..(at + 1)].Fill((byte)'0');
        to[0] = (byte)'b';
    }
}
