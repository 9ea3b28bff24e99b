using System.Runtime.CompilerServices;
using System.Text;
using System.Text.Json;

namespace RaftCluster.Cli;

/// <summary>A JSON object of a file that may be a row.</summary>
/// <param name="Value">The object.</param>
/// <param name="Line">The line on which it begins, from 1.</param>
/// <param name="Container">The JSON container that holds it.</param>
/// <param name="Element">Its number among the file's objects, from 1; null if it is not in an array.</param>
/// <param name="Error">Why nodes would reject the object as a row's value; null if they would not, or in an export.</param>
internal readonly record struct JsonRecord(
    JsonElement Value,
    long Line,
    RecordContainer Container,
    long? Element,
    string? Error
);

internal enum RecordContainer
{
    File,

    Array,

    /// <summary>A response of etcd: its <c>kvs</c>.</summary>
    Etcd,

    /// <summary>A response of a node's HTTP API: its <c>items</c>.</summary>
    Node,
}

/// <summary>
/// Streams the JSON objects of a file that may be rows: at the top level, in arrays, or in responses of etcd and of a
/// node. Its memory use is bounded by the largest record.
/// </summary>
/// <param name="file">The file's text, in UTF-8.</param>
/// <param name="export">Checks the fields of responses; null if every object is a record.</param>
internal sealed class JsonRecords(Stream file, ExportedFields? export)
{
    private const int FirstBuffer = 64 << 10;

    /// <summary>It fits the longest key and value, even if each of their bytes is escaped.</summary>
    private const int MaxRecordBytes = 48 << 20;

    private static readonly JsonDocumentOptions _lenient = new()
    {
        AllowTrailingCommas = true,
        CommentHandling = JsonCommentHandling.Skip,
    };

    // Nodes reject such rows too, but only after the rows before them are written.
    private static readonly JsonDocumentOptions _strict = _lenient with
    {
        AllowDuplicateProperties = false,
        MaxDepth = 48,
    };

    // The arrays and responses that are open at the current position, the innermost on top.
    private readonly Stack<Within> _within = new();

    // The unparsed bytes are those from _begin up to _length. _line is the line at _begin.
    private byte[] _buffer = new byte[FirstBuffer];
    private int _begin;
    private int _length;
    private bool _isEnd;
    private long _line = 1;
    private long _objects;

    // Tolerate harmless hand edits: trailing commas and comments.
    private JsonReaderState _state = new(
        new JsonReaderOptions
        {
            AllowMultipleValues = true,
            AllowTrailingCommas = true,
            CommentHandling = JsonCommentHandling.Skip,
        }
    );

    private enum Within
    {
        Array,

        /// <summary>The array <c>kvs</c> of etcd's response.</summary>
        Etcd,

        /// <summary>The array <c>items</c> of a node's response.</summary>
        Node,

        /// <summary>The members of a response.</summary>
        Response,
    }

    /// <summary>Whether a response indicates that it was truncated.</summary>
    internal bool HasMore { get; private set; }

    /// <summary>Reads the records in order.</summary>
    /// <exception cref="InvalidDataException">
    /// The file is not JSON, or has other content. The message says where.
    /// </exception>
    internal async IAsyncEnumerable<JsonRecord> ReadAsync([EnumeratorCancellation] CancellationToken cancellation)
    {
        while (true)
        {
            while (Take() is { } record)
            {
                yield return record;
            }

            if (_isEnd)
            {
                yield break;
            }

            await FillAsync(cancellation);
        }
    }

    private async Task FillAsync(CancellationToken cancellation)
    {
        var buffered = _length - _begin;
        if (buffered >= MaxRecordBytes)
        {
            throw new InvalidDataException(
                $"the value that begins on or after line {_line} has more than {MaxRecordBytes >> 20} MiB, which is "
                    + "too much for a row: if it contains the rows, extract them first, for example with jq"
            );
        }

        // For a large record, double the buffered data, so that it is reparsed only a few times.
        var minBytes = buffered > FirstBuffer ? Math.Min(buffered, MaxRecordBytes - buffered) : 1;
        var capacity = Math.Clamp(2 * buffered, FirstBuffer, MaxRecordBytes);
        if (_buffer.Length < capacity)
        {
            Array.Resize(ref _buffer, capacity);
        }

        _buffer.AsSpan(_begin, buffered).CopyTo(_buffer);
        _begin = 0;
        _length = buffered;
        var count = await file.ReadAtLeastAsync(
            _buffer.AsMemory(buffered),
            minBytes,
            throwOnEndOfStream: false,
            cancellation
        );
        _length += count;
        _isEnd = count < minBytes;
    }

    /// <summary>Returns the next record; null if it is incomplete or there are no more.</summary>
    private JsonRecord? Take()
    {
        var reader = new Utf8JsonReader(_buffer.AsSpan(_begin, _length - _begin), _isEnd, _state);
        try
        {
            while (true)
            {
                var before = reader;
                if (_within.Count == 0 && !SkipByteOrderMarks(reader))
                {
                    SavePosition(reader);
                    return null;
                }

                if (!reader.Read())
                {
                    SavePosition(reader);
                    return null;
                }

                var (isComplete, record) = IsAmongRows ? TakeRow(ref reader) : (TakeMember(ref reader), null);
                if (!isComplete)
                {
                    // The value is not completely buffered. Go back to its start, and parse it again with more data.
                    SavePosition(before);
                    return null;
                }

                if (record is not null)
                {
                    SavePosition(reader);
                    return record;
                }
            }
        }
        catch (JsonException malformed)
        {
            // An error at the very start suggests that the file is not JSON at all.
            var hint = malformed is { LineNumber: 0, BytePositionInLine: <= 1 }
                ? """. Rows are read from JSON, as {"key":"a","value":"1"}: convert YAML first, or say --format csv"""
                : "";
            throw new InvalidDataException(JsonErrorText.Of(malformed) + hint, malformed);
        }
    }

    /// <summary>Blanks the byte-order marks between values, which concatenated files have.</summary>
    /// <returns>False if more data is needed.</returns>
    private bool SkipByteOrderMarks(in Utf8JsonReader reader)
    {
        var rest = _buffer.AsSpan(_begin, _length - _begin)[(int)reader.BytesConsumed..];
        while ((rest = rest.TrimStart(" \t\r\n"u8)).StartsWith("\uFEFF"u8))
        {
            rest[..3].Fill((byte)' ');
        }

        // The buffer may end with the first one or two of a mark's three bytes.
        return _isEnd || rest is not ([0xEF] or [0xEF, 0xBB]);
    }

    /// <summary>Whether a row may come next, and not a property of a response.</summary>
    private bool IsAmongRows => !_within.TryPeek(out var within) || within != Within.Response;

    /// <summary>
    /// Handles a token where a row may be. It returns whether enough data was buffered, and the record, which is null
    /// if the token only opens or closes a container.
    /// </summary>
    private (bool IsComplete, JsonRecord? Record) TakeRow(ref Utf8JsonReader reader)
    {
        switch (reader.TokenType)
        {
            case JsonTokenType.StartArray:
                _within.Push(Within.Array);
                return (true, null);
            case JsonTokenType.EndArray:
                _ = _within.Pop();
                return (true, null);
            case JsonTokenType.StartObject:
                var isResponse = export is null ? false : IsResponse(reader);
                if (isResponse is true)
                {
                    _within.Push(Within.Response);
                    return (true, null);
                }

                return isResponse is null ? (false, null) : TakeObject(ref reader);
            default:
                throw new InvalidDataException(
                    $"line {LineOf(reader)} has {Named(reader.TokenType)} where a row is expected"
                        + (_objects > 0 ? $", after object {_objects}" : "")
                        + ": each row must be a JSON object, and not an array or a single value"
                );
        }
    }

    private (bool IsComplete, JsonRecord? Record) TakeObject(ref Utf8JsonReader reader)
    {
        var begin = (int)reader.TokenStartIndex;
        var line = LineOf(reader);
        if (!reader.TrySkip())
        {
            return (false, null);
        }

        var bytes = _buffer.AsSpan(_begin + begin, (int)reader.BytesConsumed - begin);
        var container = _within.TryPeek(out var within) ? ContainerOf(within) : RecordContainer.File;
        _objects++;
        var (value, error) = export is null ? ParseRow(bytes) : (JsonElement.Parse(bytes, _lenient), null);
        return (true, new JsonRecord(value, line, container, _within.Count > 0 ? _objects : null, error));
    }

    /// <summary>Parses an object that becomes a row's value. A rejected one is parsed again, for its key.</summary>
    private static (JsonElement Value, string? Error) ParseRow(ReadOnlySpan<byte> bytes)
    {
        try
        {
            return (JsonElement.Parse(bytes, _strict), null);
        }
        catch (Exception rejected) when (rejected is JsonException or InvalidOperationException)
        {
            // Only the error about nesting has a position.
            var error = rejected switch
            {
                InvalidOperationException => ImportReader.UnpairedSurrogate,
                JsonException { LineNumber: null } =>
                    $"it has a field name twice in one object: remove or rename one. {rejected.Message}",
                _ => $"it has more than {_strict.MaxDepth} levels of objects and arrays: flatten it",
            };
            return (JsonElement.Parse(bytes, _lenient), error);
        }
    }

    private static RecordContainer ContainerOf(Within within) =>
        within switch
        {
            Within.Etcd => RecordContainer.Etcd,
            Within.Node => RecordContainer.Node,
            _ => RecordContainer.Array,
        };

    /// <summary>Skips a property of a response, or enters it if it contains the rows.</summary>
    /// <returns>Whether the property was completely buffered.</returns>
    private bool TakeMember(ref Utf8JsonReader reader)
    {
        if (reader.TokenType == JsonTokenType.EndObject)
        {
            _ = _within.Pop();
            return true;
        }

        export!.CheckResponse(LineOf(reader), Encoding.UTF8.GetString(reader.ValueSpan));
        var isEtcd = reader.ValueTextEquals("kvs"u8);
        var isNode = reader.ValueTextEquals("items"u8);
        var saysMore = reader.ValueTextEquals("more"u8) || reader.ValueTextEquals("next"u8);
        if (!reader.Read())
        {
            return false;
        }

        if ((isEtcd || isNode) && reader.TokenType == JsonTokenType.StartArray)
        {
            _within.Push(isEtcd ? Within.Etcd : Within.Node);
            return true;
        }

        // A truncated response has "more":true, or a page token in "next".
        HasMore |= saysMore && reader.TokenType is JsonTokenType.True or JsonTokenType.String;
        return reader.TrySkip();
    }

    /// <summary>Whether an object contains rows rather than being one; null if more data is needed.</summary>
    private static bool? IsResponse(Utf8JsonReader reader)
    {
        while (reader.Read())
        {
            if (
                reader.TokenType == JsonTokenType.EndObject
                || reader.ValueTextEquals("key"u8)
                || reader.ValueTextEquals("Key"u8)
            )
            {
                return false;
            }

            if (
                reader.ValueTextEquals("kvs"u8)
                || reader.ValueTextEquals("items"u8)
                || reader.ValueTextEquals("header"u8)
            )
            {
                return true;
            }

            if (!reader.TrySkip())
            {
                return null;
            }
        }

        return null;
    }

    private long LineOf(in Utf8JsonReader reader) =>
        _line + _buffer.AsSpan(_begin, (int)reader.TokenStartIndex).Count((byte)'\n');

    private void SavePosition(in Utf8JsonReader reader)
    {
        var consumed = (int)reader.BytesConsumed;
        _line += _buffer.AsSpan(_begin, consumed).Count((byte)'\n');
        _begin += consumed;
        _state = reader.CurrentState;
    }

    private static string Named(JsonTokenType type) =>
        type switch
        {
            JsonTokenType.String => "a string",
            JsonTokenType.Number => "a number",
            JsonTokenType.Null => "null",
            _ => "a boolean",
        };
}
