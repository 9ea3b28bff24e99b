using System.Text;
using System.Text.Json;
using System.Text.Unicode;

namespace RaftCluster.Cli;

/// <summary>The program that exported a file. The formats differ in which fields are base64.</summary>
internal enum ImportFormat
{
    /// <summary>raftctl's and the nodes': key and value are text, and bytes are in <c>value64</c>.</summary>
    Raftctl,

    /// <summary>etcd's: key and value are base64.</summary>
    Etcd,

    /// <summary>Consul's: the key is text, the value base64.</summary>
    Consul,
}

/// <summary>
/// Detects a file's format from property names that survive filtering of an export. For rows with only a key and a
/// value ("bare" rows), the values decide. If they are ambiguous, it fails rather than guess.
/// </summary>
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
    private ImportFormat? _bare;
    private bool _hasBare;
    private bool _allKeysEncoded = true;
    private bool _allReadable = true;
    private bool _isInArray;

    // etcd leaves an empty value out, and with --keys-only all of them.
    private bool _hasEtcd;
    private bool _hasEtcdValue;

    /// <summary>Whether the rows seen so far determine the format.</summary>
    internal bool IsCertain => (!_hasBare || _bare is not null) && (!_hasEtcd || _hasEtcdValue);

    /// <summary>Collects the evidence from one row.</summary>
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
            case null when _bare is null:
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
                "no row of the file has a value, as etcd prints them with --keys-only: "
                    + "nothing was written; if all values are empty, --format etcd says so"
            );
        }

        if (!_hasBare || _bare is not null)
        {
            return;
        }

        // What 'consul kv import' takes is an array, and its flags may be left out.
        _bare =
            _isInArray && _allReadable && !_allKeysEncoded
                ? ImportFormat.Consul
                : throw new InvalidDataException(
                    "the rows have a key and a value alone, and every value can be text or base64: "
                        + "--format says which, as raftctl (text), consul (values are base64) or etcd (keys too)"
                );
    }

    /// <summary>Returns a row's format.</summary>
    internal ImportFormat Of(in JsonRecord record) =>
        specified ?? FormatByProperties(record) ?? _bare ?? ImportFormat.Raftctl;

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
        if (!row.TryGetProperty("value", out var value) || value is { ValueKind: JsonValueKind.Null })
        {
            return;
        }

        if (value.ValueKind != JsonValueKind.String)
        {
            _hasBare = true;
            _bare = ImportFormat.Raftctl;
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
            _bare = ImportFormat.Raftctl;
            return;
        }

        _allReadable &= IsReadable(bytes);
        _allKeysEncoded &=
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
    /// Whether a string that happens to be valid base64 is probably plain text: a word such as <c>port</c> or
    /// <c>8080</c>, or a hex hash.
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
