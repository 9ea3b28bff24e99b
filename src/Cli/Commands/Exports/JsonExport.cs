using System.Buffers;
using System.Text.Encodings.Web;
using System.Text.Json;
using System.Text.Unicode;
using RaftCluster.Client;

namespace RaftCluster.Cli;

/// <summary>Writes an object for each row. Bytes of <c>kv</c> that are not UTF-8 are given in base64.</summary>
internal sealed class JsonExport : TextExport, IDisposable
{
    private readonly Utf8JsonWriter _json;
    private readonly bool _isKv;
    private readonly bool _isArray;
    private bool _hasRows;

    internal JsonExport(ExportPlan plan)
    {
        (_isKv, _isArray) = (plan.IsKv, plan.Format is ExportFormat.Json);
        _json = new(
            Pending,
            new JsonWriterOptions { Encoder = JavaScriptEncoder.UnsafeRelaxedJsonEscaping, SkipValidation = true }
        );
    }

    public void Dispose() => _json.Dispose();

    protected override void Begin() => Pending.Write(_isArray ? "["u8 : default);

    protected override void Add(Row row)
    {
        if (_isArray)
        {
            Pending.Write(_hasRows ? ",\n"u8 : "\n"u8);
        }

        _hasRows = true;
        _json.WriteStartObject();
        _json.WriteString("key"u8, RowText.ForDisplay(row.Key));
        if (KeyText.HasBytes(row.Key))
        {
            _json.WriteBase64String("key64"u8, KeyText.ToBytes(row.Key));
        }

        AddValue(row);

        // The revision tells an import that the row was exported, so that it needs no --format and keeps its expiry.
        _json.WriteNumber("revision"u8, row.Revision);
        if (row.Lease is { } lease)
        {
            _json.WriteNumber("lease"u8, lease);
        }

        if (row.TimeLeft is { } left)
        {
            _json.WriteNumber("ttlMs"u8, (long)left.TotalMilliseconds);
        }

        _json.WriteEndObject();
        _json.Flush();
        _json.Reset();
        Pending.Write(_isArray ? default : "\n"u8);
    }

    protected override void End() => Pending.Write(_isArray ? "\n]\n"u8 : default);

    private void AddValue(Row row)
    {
        if (!_isKv)
        {
            _json.WritePropertyName("value"u8);
            _json.WriteRawValue(row.Value.Span, skipInputValidation: true);
            return;
        }

        if (Utf8.IsValid(row.Value.Span))
        {
            _json.WriteString("value"u8, row.Value.Span);
        }
        else
        {
            _json.WriteBase64String("value64"u8, row.Value.Span);
        }

        if (row.ContentType is { } type)
        {
            _json.WriteString("contentType"u8, type);
        }
    }
}
