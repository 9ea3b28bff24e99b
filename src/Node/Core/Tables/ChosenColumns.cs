using System.Text.Json;

namespace RaftCluster.Node.Core.Tables;

/// <summary>
/// Cuts rows down to the columns that a list asks for, in the order of their names. Values are copied as bytes, and
/// what a row lacks is left out. The name <c>address.city</c> gives <c>{"address":{"city":"Rome"}}</c>.
/// </summary>
internal sealed class ChosenColumns
{
    private static readonly JsonReaderOptions _options = new() { MaxDepth = StrictJson.MaximumDepth + 8 };

    // For each member, the fields that are chosen inside it; null for its whole value.
    private readonly OrderedDictionary<string, ChosenColumns?> _members = new(StringComparer.Ordinal);

    private ChosenColumns() { }

    /// <summary>Null for no names, which stands for whole rows.</summary>
    public static ChosenColumns? Of(IEnumerable<string> names)
    {
        ChosenColumns? chosen = null;
        foreach (var name in names)
        {
            chosen ??= new ChosenColumns();
            chosen.Add(name.Split('.'));

            // A name with dots may also be a member itself.
            chosen._members[name] = null;
        }

        return chosen;
    }

    /// <param name="row">A row as readers see it.</param>
    public byte[] Cut(ReadOnlyMemory<byte> row) => JsonText.Write(json => Write(json, row.Span));

    private void Add(string[] path)
    {
        var level = this;
        foreach (var step in path[..^1])
        {
            _ = level._members.TryAdd(step, new ChosenColumns());
            if (level._members[step] is not { } inner)
            {
                // The whole value is chosen already.
                return;
            }

            level = inner;
        }

        level._members[path[^1]] = null;
    }

    private void Write(Utf8JsonWriter json, ReadOnlySpan<byte> value)
    {
        var found = new Range[_members.Count];
        var reader = new Utf8JsonReader(value, _options);
        reader.Read();
        while (reader.Read() && reader.TokenType == JsonTokenType.PropertyName)
        {
            var place = _members.IndexOf(reader.GetString()!);
            reader.Read();
            var start = (int)reader.TokenStartIndex;
            reader.Skip();
            if (place >= 0)
            {
                found[place] = start..(int)reader.BytesConsumed;
            }
        }

        json.WriteStartObject();
        for (var at = 0; at < found.Length; at++)
        {
            var (name, inner) = _members.GetAt(at);
            var member = value[found[at]];
            if (inner is null && !member.IsEmpty)
            {
                json.WritePropertyName(name);
                json.WriteRawValue(member, skipInputValidation: true);
            }
            else if (inner is not null && member is [(byte)'{', ..])
            {
                json.WritePropertyName(name);
                inner.Write(json, member);
            }
        }

        json.WriteEndObject();
    }
}
