using System.Text.Json;

namespace RaftCluster.Node.Core.Changes;

/// <summary>
/// The fields of one change in the node's own JSON, each as JSON text and empty if it is missing. Other formats, such
/// as Debezium's and CloudEvents, copy them, so that a row looks the same in every format.
/// </summary>
internal ref struct EventFields
{
    /// <summary>
    /// A row alone may reach the reader's default depth of 64, and the event nests it further, so the limit is raised.
    /// </summary>
    private static readonly JsonReaderOptions _deep = new() { MaxDepth = 256 };

    public ReadOnlySpan<byte> Id { get; private set; }

    /// <summary>The operation's name, without quotes.</summary>
    public ReadOnlySpan<byte> Operation { get; private set; }

    public ReadOnlySpan<byte> Table { get; private set; }

    public ReadOnlySpan<byte> Key { get; private set; }

    /// <summary>The key in base64, if it is not UTF-8.</summary>
    public ReadOnlySpan<byte> Key64 { get; private set; }

    public ReadOnlySpan<byte> Before { get; private set; }

    public ReadOnlySpan<byte> After { get; private set; }

    /// <summary>The site that wrote the change.</summary>
    public ReadOnlySpan<byte> Site { get; private set; }

    public ReadOnlySpan<byte> Expired { get; private set; }

    public ReadOnlySpan<byte> At { get; private set; }

    /// <summary>That time in milliseconds since 1970.</summary>
    public long Milliseconds { get; set; }

    public long Revision { get; set; }

    /// <summary>Finds the members of a change.</summary>
    public static EventFields Read(ReadOnlySpan<byte> json)
    {
        var fields = default(EventFields);
        var reader = new Utf8JsonReader(json, _deep);
        reader.Read();
        while (reader.Read() && reader.TokenType == JsonTokenType.PropertyName)
        {
            // The member's name, without its quotes. Its value is taken as raw JSON text.
            var name = json.Slice((int)reader.TokenStartIndex + 1, reader.ValueSpan.Length);
            reader.Read();
            var start = (int)reader.TokenStartIndex;
            reader.Skip();
            var value = json[start..(int)reader.BytesConsumed];
            switch (name)
            {
                case var _ when name.SequenceEqual("id"u8):
                    fields.Id = value;
                    break;
                case var _ when name.SequenceEqual("revision"u8):
                    fields.Revision = reader.GetInt64();
                    break;
                case var _ when name.SequenceEqual("at"u8):
                    fields.At = value;
                    fields.Milliseconds = reader.GetDateTimeOffset().ToUnixTimeMilliseconds();
                    break;
                case var _ when name.SequenceEqual("op"u8):
                    fields.Operation = value[1..^1];
                    break;
                case var _ when name.SequenceEqual("table"u8):
                    fields.Table = value;
                    break;
                case var _ when name.SequenceEqual("key"u8):
                    fields.Key = value;
                    break;
                case var _ when name.SequenceEqual("key64"u8):
                    fields.Key64 = value;
                    break;
                case var _ when name.SequenceEqual("before"u8):
                    fields.Before = value;
                    break;
                case var _ when name.SequenceEqual("after"u8):
                    fields.After = value;
                    break;
                case var _ when name.SequenceEqual("site"u8):
                    fields.Site = value;
                    break;
                case var _ when name.SequenceEqual("expired"u8):
                    fields.Expired = value;
                    break;
            }
        }

        return fields;
    }

    public static string TextOf(ReadOnlySpan<byte> jsonString)
    {
        var reader = new Utf8JsonReader(jsonString);
        reader.Read();
        return reader.GetString()!;
    }
}
