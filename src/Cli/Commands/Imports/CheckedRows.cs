using System.Runtime.InteropServices;
using System.Security.Cryptography;
using System.Text;

namespace RaftCluster.Cli;

/// <summary>
/// Holds a file's rows between its check and its writes. So each row is converted once, and exactly the checked rows
/// are written. It also notices repeated keys.
/// </summary>
internal sealed class CheckedRows(bool lastWins) : IDisposable
{
    private readonly Spool _spool = new();
    private readonly HashSet<long> _replaced = [];

    // The row of each key, by its hash. It is null while the keys ascend, as those of an export do.
    private Dictionary<UInt128, (long Index, long Line)>? _keys;
    private string _lastKey = "";

    internal long Count { get; private set; }

    /// <summary>The number of rows that a later one with the same key has replaced.</summary>
    internal long Replaced => _replaced.Count;

    /// <summary>Remembers the key of the next row. Returns the line of an earlier row that keeps this key.</summary>
    internal long? FindEarlier(ImportedRow row)
    {
        if (_keys is null && string.CompareOrdinal(_lastKey, row.Key) < 0)
        {
            _lastKey = row.Key;
            return null;
        }

        _keys ??= Read()
            .Select(static (each, at) => (Row: each, At: (long)at))
            .Where(static each => each.Row.Error is null)
            .ToDictionary(static each => HashOf(each.Row.Key), static each => (each.At, each.Row.Line));
        var hash = HashOf(row.Key);
        if (_keys.TryGetValue(hash, out var earlier) && !(lastWins && _replaced.Add(earlier.Index)))
        {
            return earlier.Line;
        }

        _keys[hash] = (Count, row.Line);
        return null;
    }

    internal void Add(ImportedRow row)
    {
        // A key may have unpaired surrogates, which stand for bytes that are not UTF-8.
        var writer = _spool.ForWriting();
        writer.Write(row.Line);
        WriteBytes(MemoryMarshal.AsBytes(row.Key.AsSpan()));
        WriteBytes(row.Value.Span);
        writer.Write7BitEncodedInt64(row.Element ?? 0);
        writer.Write7BitEncodedInt64(row.TimeLeft?.Ticks + 1 ?? 0);
        WriteText(row.ContentType);
        WriteText(row.Error);
        writer.Write(row.IsLeased);
        writer.Write(row.IsListed);
        writer.Write(row.HasExportedKey);
        Count++;

        void WriteBytes(ReadOnlySpan<byte> bytes)
        {
            writer.Write(bytes.Length);
            writer.Write(bytes);
        }

        void WriteText(string? text)
        {
            writer.Write(text is not null);
            if (text is not null)
            {
                writer.Write(text);
            }
        }
    }

    /// <summary>Reads the rows in order, with what their writes need. Adding may go on after the last.</summary>
    internal IEnumerable<ImportedRow> Read()
    {
        _spool.Stream.Position = 0;
        using var reader = new BinaryReader(_spool.Stream, Encoding.UTF8, leaveOpen: true);
        for (var at = 0L; at < Count; at++)
        {
            if (ReadRow(reader) is var row && !_replaced.Contains(at))
            {
                yield return row;
            }
        }
    }

    public void Dispose() => _spool.Dispose();

    private static ImportedRow ReadRow(BinaryReader reader) =>
        new(
            reader.ReadInt64(),
            new string(MemoryMarshal.Cast<byte, char>(reader.ReadBytes(reader.ReadInt32()).AsSpan())),
            reader.ReadBytes(reader.ReadInt32())
        )
        {
            Element = reader.Read7BitEncodedInt64() is > 0 and var element ? element : null,
            TimeLeft = reader.Read7BitEncodedInt64() is > 0 and var ticks ? new TimeSpan(ticks - 1) : null,
            ContentType = reader.ReadBoolean() ? reader.ReadString() : null,
            Error = reader.ReadBoolean() ? reader.ReadString() : null,
            IsLeased = reader.ReadBoolean(),
            IsListed = reader.ReadBoolean(),
            HasExportedKey = reader.ReadBoolean(),
        };

    private static UInt128 HashOf(string key) =>
        BitConverter.ToUInt128(SHA256.HashData(MemoryMarshal.AsBytes(key.AsSpan())));
}
