using System.Buffers;
using System.Buffers.Text;

namespace RaftCluster.StateMachine;

/// <summary>
/// Writes the JSON of system rows. Every replica must produce the same bytes whatever its version, so this class does
/// its own escaping: of quotation marks, backslashes and characters below the space.
/// </summary>
internal sealed class RowJson
{
    private readonly ArrayBufferWriter<byte> _bytes = new(256);
    private bool _needsComma;

    /// <summary>Begins an object or an array, as a member's value or as an array's item.</summary>
    public void Begin(char bracket, string? name = null)
    {
        Separate();
        if (name is not null)
        {
            Text(name);
            Raw(':');
        }

        Raw(bracket);
        _needsComma = false;
    }

    public void End(char bracket)
    {
        Raw(bracket);
        _needsComma = true;
    }

    public void Item(string value)
    {
        Separate();
        Text(value);
        _needsComma = true;
    }

    /// <summary>Writes a member; nothing for null.</summary>
    public void Member(string name, string? value)
    {
        if (value is not null)
        {
            Name(name);
            Text(value);
        }
    }

    /// <summary>Writes a member whose value is JSON already.</summary>
    public void Raw(string name, ReadOnlySpan<byte> json)
    {
        Name(name);
        _bytes.Write(json);
    }

    public void Member(string name, long value)
    {
        Name(name);
        Expect.That(
            Utf8Formatter.TryFormat(value, _bytes.GetSpan(20), out var length),
            "a number must fit into 20 characters"
        );
        _bytes.Advance(length);
    }

    public void Member(string name, bool value)
    {
        Name(name);
        _bytes.Write(value ? "true"u8 : "false"u8);
    }

    public byte[] ToArray() => _bytes.WrittenSpan.ToArray();

    private void Name(string name)
    {
        Separate();
        Text(name);
        Raw(':');
        _needsComma = true;
    }

    private void Separate()
    {
        if (_needsComma)
        {
            Raw(',');
        }
    }

    private void Text(string text)
    {
        Raw('"');
        foreach (var rune in text.EnumerateRunes())
        {
            switch (rune.Value)
            {
                case '"' or '\\':
                    Raw('\\');
                    Raw((char)rune.Value);
                    break;
                case < ' ':
                    _bytes.Write("\\u00"u8);
                    Raw("0123456789abcdef"[rune.Value >> 4]);
                    Raw("0123456789abcdef"[rune.Value & 15]);
                    break;
                default:
                    _bytes.Advance(rune.EncodeToUtf8(_bytes.GetSpan(4)));
                    break;
            }
        }

        Raw('"');
    }

    private void Raw(char ascii)
    {
        _bytes.GetSpan(1)[0] = (byte)ascii;
        _bytes.Advance(1);
    }
}
