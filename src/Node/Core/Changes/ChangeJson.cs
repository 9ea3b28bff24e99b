using System.Buffers;
using System.Globalization;
using System.Text.Encodings.Web;
using System.Text.Json;
using System.Text.Unicode;
using RaftCluster.Node.Consensus;
using RaftCluster.Node.Core.Tables;
using RaftCluster.Node.Platform.Budgets;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Core.Changes;

/// <summary>
/// Writes the data of a change feed event, <c>{"revision":…,"changes":[…]}</c>, piece by piece, so that a long event
/// need not be in memory as a whole. The JSON has no line breaks, which would end it in a feed. Not thread-safe.
/// </summary>
internal sealed class ChangeJson : IDisposable
{
    /// <summary>What ends an event's data.</summary>
    public static ReadOnlySpan<byte> Tail => "]}"u8;

    private const string Json = "application/json";
    private const int HeadLength = 160;

    /// <summary>
    /// An upper bound in bytes for all JSON of a change other than its keys and values, in any of the feed's formats.
    /// </summary>
    private const int OverheadLength = 1024;

    private readonly Utf8JsonWriter _json = new(
        Stream.Null,
        new JsonWriterOptions { Encoder = JavaScriptEncoder.UnsafeRelaxedJsonEscaping, SkipValidation = true }
    );

    /// <summary>Writes what comes before the changes. The time is in microseconds since 1970.</summary>
    public static void WriteHead(IBufferWriter<byte> output, long revision, long term, long index, long time)
    {
        var at = UnixTime.FromMicroseconds(time).UtcDateTime;
        var buffer = output.GetSpan(HeadLength);
        var fits = Utf8.TryWrite(
            buffer,
            CultureInfo.InvariantCulture,
            $"{{\"revision\":{revision},\"term\":{term},\"index\":{index},\"at\":\"{at:yyyy-MM-ddTHH:mm:ss.fffZ}\",\"changes\":[",
            out var written
        );
        Expect.That(fits, "four numbers fit into their buffer");
        output.Advance(written);
    }

    /// <summary>
    /// An upper bound for the length of a change as JSON, in any format, even if every byte must be escaped.
    /// </summary>
    public static long MaxLengthOf(Row? before, Row? after) =>
        OverheadLength + (ResponseSlice.MaxEscapedBytes * (LengthOf(before) + LengthOf(after)));

    /// <summary>
    /// Writes the iterator's current change, with the versions that <see cref="RowShaper"/> has read.
    /// </summary>
    public void WriteChange(IBufferWriter<byte> output, IChangeIterator iterator, (Row? Before, Row? After) versions) =>
        WriteChange(
            output,
            NameOf(iterator.Kind),
            iterator.Table,
            iterator.Key,
            versions,
            iterator.ReadSite(),
            hasExpired: iterator.ExactKind == ChangeOperation.Expire
        );

    /// <summary>Writes a change from its parts.</summary>
    public void WriteChange(
        IBufferWriter<byte> output,
        ReadOnlySpan<byte> operation,
        ReadOnlySpan<byte> table,
        ReadOnlySpan<byte> key,
        (Row? Before, Row? After) versions,
        string? site,
        bool hasExpired
    )
    {
        var (before, after) = versions;
        Begin(output, operation, table, key);
        WriteVersion("before"u8, table, before);
        WriteVersion("after"u8, table, after);
        WriteLease(after ?? before);
        if (hasExpired)
        {
            _json.WriteBoolean("expired"u8, true);
        }

        if (site is not null)
        {
            _json.WriteString("site"u8, site);
        }

        End();
    }

    /// <summary>Writes a row's current state, with the revision of its last change.</summary>
    public void WriteRow(IBufferWriter<byte> output, ReadOnlySpan<byte> table, Row row)
    {
        Begin(output, "snapshot"u8, table, row.Key.Span);
        _json.WriteNull("before"u8);
        WriteVersion("after"u8, table, row);
        WriteLease(row);
        _json.WriteNumber("revision"u8, row.Revision);
        End();
    }

    public void Dispose() => _json.Dispose();

    /// <summary>
    /// The bytes of a row before escaping. The key counts twice, because the feed's Debezium format repeats it.
    /// </summary>
    private static long LengthOf(Row? row) =>
        row is null ? 0 : (2L * row.Key.Length) + row.Value.Length + (row.ContentType?.Length ?? 0);

    private static ReadOnlySpan<byte> NameOf(ChangeOperation operation) =>
        operation switch
        {
            ChangeOperation.Insert => "insert"u8,
            ChangeOperation.Update => "update"u8,
            ChangeOperation.Delete => "delete"u8,
            _ => throw Expect.Unhandled(operation),
        };

    private void Begin(
        IBufferWriter<byte> output,
        ReadOnlySpan<byte> operation,
        ReadOnlySpan<byte> table,
        ReadOnlySpan<byte> key
    )
    {
        _json.Reset(output);
        _json.WriteStartObject();
        _json.WriteString("op"u8, operation);
        _json.WriteString("table"u8, table);
        ExactJson.WriteKey(_json, key);
    }

    private void End()
    {
        _json.WriteEndObject();
        _json.Flush();
    }

    /// <summary>The lease that the row is on, or was on when it was removed.</summary>
    private void WriteLease(Row? row)
    {
        if (row?.Lease > 0)
        {
            ExactJson.WriteId(_json, "lease", row.Lease);
        }
    }

    /// <summary>
    /// Writes a table's JSON row as it is. Other values are written as text or base64, with their content type. That
    /// includes all values of <c>kv</c>, which are opaque bytes even if their type is JSON.
    /// </summary>
    private void WriteVersion(ReadOnlySpan<byte> name, ReadOnlySpan<byte> table, Row? row)
    {
        if (row is null)
        {
            _json.WriteNull(name);
            return;
        }

        if (row.ContentType == Json && !table.SequenceEqual("kv"u8) && IsJson(row.Value.Span))
        {
            _json.WritePropertyName(name);
            _json.WriteRawValue(OnOneLine(row.Value.Span), skipInputValidation: true);
            return;
        }

        _json.WriteStartObject(name);
        if (Utf8.IsValid(row.Value.Span))
        {
            ExactJson.WriteText(_json, row.Value.Span);
        }
        else
        {
            _json.WriteBase64String("value64"u8, row.Value.Span);
        }

        _json.WriteString("contentType"u8, row.ContentType);
        _json.WriteEndObject();
    }

    /// <summary>Whether a value can be embedded as it is. Malformed JSON would break the event around it.</summary>
    private static bool IsJson(ReadOnlySpan<byte> value)
    {
        try
        {
            var reader = new Utf8JsonReader(value);
            while (reader.Read())
            {
                reader.Skip();
            }

            return true;
        }
        catch (JsonException)
        {
            return false;
        }
    }

    /// <summary>
    /// Replaces line breaks with spaces. That is safe, because inside a JSON string they are escaped.
    /// </summary>
    private static ReadOnlySpan<byte> OnOneLine(ReadOnlySpan<byte> json)
    {
        if (json.IndexOfAny((byte)'\r', (byte)'\n') < 0)
        {
            return json;
        }

        var line = json.ToArray();
        line.AsSpan().Replace((byte)'\r', (byte)' ');
        line.AsSpan().Replace((byte)'\n', (byte)' ');
        return line;
    }
}
