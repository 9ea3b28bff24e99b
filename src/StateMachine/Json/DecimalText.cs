using System.Globalization;
using System.IO.Hashing;
using System.Numerics;
using System.Text;

namespace RaftCluster.StateMachine.Json;

/// <summary>
/// An exact decimal number, parsed from JSON text without rounding. Numbers of any length can be compared; addition is
/// limited to <see cref="MaximumDigits"/>.
/// </summary>
internal readonly struct DecimalText
{
    /// <summary>The maximum number of digits on each side of the point, for both operands and the sum.</summary>
    public const int MaximumDigits = 1000;

    // Larger exponents are clamped to this value. No text has enough digits to make up the difference.
    private const long MaxExponent = 1_000_000_000_000_000_000;

    private readonly bool _negative;

    // The ASCII digits without the point and without leading zeros, so zero has none; how many digits followed the
    // point; and the exponent. For example, 0.0250e3 has the digits "250", the fraction 4 and the exponent 3.
    private readonly byte[] _digits;
    private readonly int _fraction;
    private readonly long _exponent;

    private DecimalText(bool negative, byte[] digits, int fraction, long exponent)
    {
        _negative = negative && digits.Length > 0;
        _digits = digits;
        _fraction = fraction;
        _exponent = digits.Length > 0 ? exponent : 0;
    }

    public static DecimalText Zero => new(negative: false, digits: [], fraction: 0, exponent: 0);

    // The value is the digits, read as an integer, divided by 10^Scale. So 0.0250e3, which is 25.0, has the scale 1.
    private long Scale => _fraction - _exponent;

    // The absolute value is at least 10^(Magnitude - 1) and less than 10^Magnitude: 2 for 25.0, and -1 for 0.025.
    public long Magnitude => _digits.Length - Scale;

    /// <summary>The ASCII digits without leading and trailing zeros.</summary>
    public ReadOnlySpan<byte> SignificantDigits => _digits.AsSpan().TrimEnd((byte)'0');

    /// <summary>Parses the whole text as a number.</summary>
    /// <returns>False if the text is not a JSON number.</returns>
    public static bool TryParse(ReadOnlySpan<byte> text, out DecimalText number)
    {
        number = Zero;
        var rest = text;
        var negative = Take(ref rest, "-"u8);
        var integer = TakeDigits(ref rest);
        // JSON requires an integer part, and forbids leading zeros.
        if (integer.IsEmpty || (integer.Length > 1 && integer[0] == '0'))
        {
            return false;
        }

        ReadOnlySpan<byte> fraction = default;
        if (Take(ref rest, "."u8))
        {
            fraction = TakeDigits(ref rest);
            if (fraction.IsEmpty)
            {
                return false;
            }
        }

        var exponent = 0L;
        if (Take(ref rest, "eE"u8) && !TakeExponent(ref rest, out exponent))
        {
            return false;
        }

        byte[] digits = [.. integer, .. fraction];
        number = new DecimalText(negative, digits.AsSpan().TrimStart((byte)'0').ToArray(), fraction.Length, exponent);
        return rest.IsEmpty;
    }

    /// <summary>Compares by value: 1.0 and 10e-1 are equal.</summary>
    public int CompareTo(in DecimalText other)
    {
        var sign = Sign();
        var othersSign = other.Sign();
        if (sign != othersSign || sign == 0)
        {
            return sign.CompareTo(othersSign);
        }

        var order = Magnitude.CompareTo(other.Magnitude);
        // With equal magnitudes the first digits have the same place value, so the digits compare like text.
        if (order == 0)
        {
            order = SignificantDigits.SequenceCompareTo(other.SignificantDigits);
        }

        return Math.Sign(order) * sign;
    }

    /// <summary>
    /// A text that is the same exactly for equal numbers: 25.0 and 2.5e1 both give <c>25e2</c>. That is an identity,
    /// and not the number in JSON, because the part after the <c>e</c> is the magnitude.
    /// </summary>
    public string CanonicalText() =>
        _digits.Length == 0
            ? "0"
            : string.Create(
                NumberFormatInfo.InvariantInfo,
                $"{(_negative ? "-" : "")}{Encoding.ASCII.GetString(SignificantDigits)}e{Magnitude}"
            );

    /// <summary>
    /// A hash that is the same for equal numbers. It hashes the digits without trailing zeros, and mixes the sign and
    /// the magnitude into the seed, so that 25, -25 and 250 differ.
    /// </summary>
    public ulong CanonicalHash(ulong seed) =>
        XxHash3.HashToUInt64(SignificantDigits, (long)seed + (Sign() * ((4 * Magnitude) + 1)));

    /// <summary>Adds exactly. The sum has as many decimals as the operand with more: 1.50 + 1 is 2.50.</summary>
    /// <param name="sum">The sum, without an exponent.</param>
    /// <returns>False if an operand or the sum exceeds the limit.</returns>
    public bool TryAdd(in DecimalText other, out byte[] sum, int maxIntegerDigits = MaximumDigits)
    {
        sum = [];
        if (!IsWithin(maxIntegerDigits) || !other.IsWithin(maxIntegerDigits))
        {
            return false;
        }

        // Add as integers, and put the point back afterwards: 1.50 + 1 is 150 + 100 at the scale 2. The padding keeps a
        // digit before the point, as in 0.05.
        var scale = (int)Math.Max(0, Math.Max(Scale, other.Scale));
        var integer = ToScaledInteger(scale) + other.ToScaledInteger(scale);
        var digits = BigInteger.Abs(integer).ToString(NumberFormatInfo.InvariantInfo).PadLeft(scale + 1, '0');
        if (digits.Length - scale > maxIntegerDigits)
        {
            return false;
        }

        var text = new StringBuilder(integer.Sign < 0 ? "-" : "").Append(digits);
        if (scale > 0)
        {
            text.Insert(text.Length - scale, '.');
        }

        sum = Encoding.ASCII.GetBytes(text.ToString());
        return true;
    }

    // Consumes the next byte if it is one of the given bytes.
    private static bool Take(scoped ref ReadOnlySpan<byte> rest, ReadOnlySpan<byte> any)
    {
        var taken = !rest.IsEmpty && any.Contains(rest[0]);
        rest = taken ? rest[1..] : rest;
        return taken;
    }

    private static ReadOnlySpan<byte> TakeDigits(scoped ref ReadOnlySpan<byte> rest)
    {
        var end = rest.IndexOfAnyExceptInRange((byte)'0', (byte)'9');
        var digits = end < 0 ? rest : rest[..end];
        rest = rest[digits.Length..];
        return digits;
    }

    private static bool TakeExponent(scoped ref ReadOnlySpan<byte> rest, out long exponent)
    {
        exponent = 0;
        var negative = Take(ref rest, "-"u8);
        if (!negative)
        {
            Take(ref rest, "+"u8);
        }

        var digits = TakeDigits(ref rest);
        foreach (var digit in digits)
        {
            // The comparison comes first, because ten times an exponent below the maximum can overflow.
            exponent = exponent >= MaxExponent / 10 ? MaxExponent : (exponent * 10) + (digit - '0');
        }

        exponent = negative ? -exponent : exponent;
        return !digits.IsEmpty;
    }

    public int Sign()
    {
        if (_digits.Length == 0)
        {
            return 0;
        }

        if (_negative)
        {
            return -1;
        }

        return 1;
    }

    private bool IsWithin(int maxIntegerDigits) => Magnitude <= maxIntegerDigits && Scale <= MaximumDigits;

    /// <summary>
    /// The number times 10^scale. The scale must be at least <see cref="Scale"/>, so that the result is an integer.
    /// </summary>
    private BigInteger ToScaledInteger(int scale)
    {
        if (_digits.Length == 0)
        {
            return BigInteger.Zero;
        }

        var integer =
            BigInteger.Parse(Encoding.ASCII.GetString(_digits), NumberStyles.None, NumberFormatInfo.InvariantInfo)
            * BigInteger.Pow(10, (int)(scale - Scale));
        return _negative ? -integer : integer;
    }
}
