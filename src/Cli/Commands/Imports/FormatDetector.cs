using System.Text;
using System.Text.Json;
using System.Text.Unicode;

namespace RaftCluster.Cli;

/// <summary>
/// Detects a file's format from property names that survive filtering of an export. For rows with only a key and a
/// value ("bare" rows), the values decide. If they are ambiguous, it fails rather than guess.
/// </summary>
/// <remarks>
/// The reader passes each row to <see cref="Observe"/>, and holds rows back while <see cref="IsCertain"/> is false. If
/// that lasts too long, it calls <see cref="Decide"/>. <see cref="Of"/> then gives each row's format. For example,
/// <c>{"key":"a","value":"hello world"}</c> is raftctl's, because the value is no base64.
/// </remarks>
internal sealed class FormatDetector(ImportFormat? specified)
{
    private static readonly (string Member, ImportFormat Format)[] _telltaleProperties =
    [
        .. ((string[])["flags", "Flags", "LockIndex", "ModifyIndex", "CreateIndex"]).Select(name =>
            (name, ImportFormat.Consul)
        ),
        .. ((string[])["create_revision", "mod_revision", "createRevision", "modRevision"]).Select(name =>
            (name, ImportFormat.Etcd)
        ),
        .. ((string[])["found", "revision", "created", "contentType", "value64", "ttlMs"]).Select(name =>
            (name, ImportFormat.Raftctl)
        ),
    ];

    // Most rows of a file have the same properties, so check the last match first.
    private (string Member, ImportFormat Format) _last = _telltaleProperties[0];

    // The evidence from bare rows, until one decides the format for all.
    private ImportFormat? _bareFormat;
    private bool _hasBare;
    private bool _allKeysDecodeToText = true;
    private bool _allValuesDecodeToText = true;
    private bool _isInArray;

    // Whether a row is from etcd, and whether such a row has a value. etcd omits an empty value, and with --keys-only
    // all values, so a file without any value is ambiguous.
    private bool _hasEtcd;
    private bool _hasEtcdValue;

    /// <summary>Whether the rows seen so far determine the format.</summary>
    internal bool IsCertain => (!_hasBare || _bareFormat is not null) && (!_hasEtcd || _hasEtcdValue);

    internal void Observe(in JsonRecord record)
    {
        if (specified is not null)
        {
            return;
        }

        var row = record.Value;
        switch (FormatByProperties(record))
        {
            case ImportFormat.Etcd:
                _hasEtcd = true;
                _hasEtcdValue |= row.TryGetProperty("value", out _);
                break;
            case null when _bareFormat is null:
                ObserveBare(row, record.Container);
                break;
        }
    }

    /// <summary>Decides from the evidence so far, at the end of the file or of the sample.</summary>
    /// <exception cref="InvalidDataException">The format is ambiguous.</exception>
    internal void Decide()
    {
        if (_hasEtcd && !_hasEtcdValue)
        {
            throw new InvalidDataException(
                "no row of the file has a value, as in the output of etcdctl with --keys-only: nothing was "
                    + "written; if all values really are empty, specify --format etcd"
            );
        }

        if (!_hasBare || _bareFormat is not null)
        {
            return;
        }

        // 'consul kv import' takes an array of plain keys and base64 values, and its flags may be left out. So bare
        // rows of that shape are Consul's.
        var looksLikeConsul = _isInArray && _allValuesDecodeToText && !_allKeysDecodeToText;
        if (!looksLikeConsul)
        {
            throw new InvalidDataException(
                "can't detect the file's format, because every value could be text or base64: specify --format "
                    + "raftctl (text), consul (base64 values) or etcd (base64 keys and values)"
            );
        }

        _bareFormat = ImportFormat.Consul;
    }

    internal ImportFormat Of(in JsonRecord record) =>
        specified ?? FormatByProperties(record) ?? _bareFormat ?? ImportFormat.Raftctl;

    /// <summary>The format that a row's container or property names reveal; null for a bare row.</summary>
    private ImportFormat? FormatByProperties(in JsonRecord record)
    {
        if (record.Container is RecordContainer.Etcd or RecordContainer.Node)
        {
            return record.Container is RecordContainer.Etcd ? ImportFormat.Etcd : ImportFormat.Raftctl;
        }

        if (record.Value.TryGetProperty(_last.Member, out _))
        {
            return _last.Format;
        }

        foreach (var mark in _telltaleProperties)
        {
            if (record.Value.TryGetProperty(mark.Member, out _))
            {
                _last = mark;
                return mark.Format;
            }
        }

        return null;
    }

    private void ObserveBare(JsonElement row, RecordContainer place)
    {
        // A missing, null or empty value fits every format, so it is no evidence.
        if (!row.TryGetProperty("value", out var value) || value is { ValueKind: JsonValueKind.Null })
        {
            return;
        }

        // Only raftctl's format has values that are not strings.
        if (value.ValueKind != JsonValueKind.String)
        {
            _hasBare = true;
            _bareFormat = ImportFormat.Raftctl;
            return;
        }

        if (value.ValueEquals(""))
        {
            return;
        }

        _hasBare = true;
        _isInArray |= place == RecordContainer.Array;
        // A value that is not base64, or is an ordinary word, proves that the values are plain text.
        if (Decoded(value) is not { } bytes || (!IsReadable(bytes) && IsWord(value.GetString()!)))
        {
            _bareFormat = ImportFormat.Raftctl;
            return;
        }

        _allValuesDecodeToText &= IsReadable(bytes);
        _allKeysDecodeToText &=
            row.TryGetProperty("key", out var key)
            && key.ValueKind == JsonValueKind.String
            && Decoded(key) is { } name
            && IsReadable(name);
    }

    private static byte[]? Decoded(JsonElement text)
    {
        try
        {
            return text.TryGetBytesFromBase64(out var bytes) ? bytes : null;
        }
        catch (InvalidOperationException)
        {
            // An unpaired surrogate, which is reported when the row is read.
            return null;
        }
    }

    /// <summary>
    /// Whether a string that happens to be valid base64 is probably plain text: it has no padding, and is a short word
    /// such as <c>port</c> or <c>8080</c>, or a hex hash.
    /// </summary>
    private static bool IsWord(string text) =>
        !text.EndsWith('=') && (text.Length < 32 || text.All(char.IsAsciiHexDigit));

    /// <summary>Whether bytes are UTF-8 text without unusual control characters.</summary>
    private static bool IsReadable(byte[] bytes) =>
        Utf8.IsValid(bytes)
        && !Encoding
            .UTF8.GetString(bytes)
            .Any(letter => char.IsControl(letter) && letter is not ('\n' or '\r' or '\t'));
}
