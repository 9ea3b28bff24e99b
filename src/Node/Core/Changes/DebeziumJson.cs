using System.Buffers;
using System.Buffers.Text;
using System.Text;
using System.Text.Json;
using RaftCluster.Node.Platform.Configuration;

namespace RaftCluster.Node.Core.Changes;

/// <summary>Writes changes in Debezium's envelope, as its JSON converter does without schemas.</summary>
/// <param name="cluster">The cluster's name.</param>
internal sealed class DebeziumJson(string cluster)
{
    private readonly byte[] _source = Encoding.UTF8.GetBytes(
        $",\"source\":{{\"version\":\"{Product.Version}\",\"connector\":\"raftcluster\","
            + $"\"name\":\"{JsonEncodedText.Encode(cluster)}\",\"db\":\"{JsonEncodedText.Encode(cluster)}\""
    );

    /// <summary>Writes one change, on one line.</summary>
    public void Write(IBufferWriter<byte> output, in EventFields change)
    {
        var operation = change.Operation[0] switch
        {
            (byte)'i' => "c"u8,
            (byte)'u' => "u"u8,
            (byte)'d' => "d"u8,
            _ => "r"u8,
        };
        output.Write("{\"before\":"u8);
        WriteRow(output, change, change.Before);
        output.Write(",\"after\":"u8);
        WriteRow(output, change, change.After);
        output.Write(_source);
        WriteMember(output, ",\"table\":"u8, change.Table);
        WriteMember(output, ",\"key\":"u8, change.Key);
        WriteMember(output, ",\"key64\":"u8, change.Key64);
        WriteMember(output, ",\"site\":"u8, change.Site);
        WriteMember(output, ",\"id\":"u8, change.Id);
        WriteNumber(output, ",\"revision\":"u8, change.Revision);
        WriteNumber(output, ",\"ts_ms\":"u8, change.Milliseconds);
        output.Write(operation[0] == 'r' ? ",\"snapshot\":\"true\"}"u8 : ",\"snapshot\":\"false\"}"u8);
        output.Write(",\"op\":\""u8);
        output.Write(operation);

        // Use the time of the change, not of the delivery, so that a redelivery has the same bytes.
        WriteNumber(output, "\",\"ts_ms\":"u8, change.Milliseconds);
        output.Write("}"u8);
    }

    /// <summary>
    /// A sink finds a row by its columns, so each row gets its key as one. Where a member of the row has that name
    /// already, the key's name gets two underscores in front.
    /// </summary>
    private static void WriteRow(IBufferWriter<byte> output, in EventFields change, ReadOnlySpan<byte> row)
    {
        if (row is not [(byte)'{', ..])
        {
            output.Write(row.IsEmpty ? "null"u8 : row);
            return;
        }

        var isTaken = !change.Table.SequenceEqual("\"kv\""u8) && HasKeyMember(row);
        WriteMember(output, isTaken ? "{\"__key\":"u8 : "{\"key\":"u8, change.Key);
        WriteMember(output, isTaken ? ",\"__key64\":"u8 : ",\"key64\":"u8, change.Key64);
        var rest = row[1..].TrimStart(" \t"u8);
        WriteMember(output, rest[0] == '}' ? default : ","u8, rest);
    }

    private static bool HasKeyMember(ReadOnlySpan<byte> row)
    {
        var reader = new Utf8JsonReader(row, new JsonReaderOptions { MaxDepth = 256 });
        reader.Read();
        while (reader.Read() && reader.TokenType == JsonTokenType.PropertyName)
        {
            if (reader.ValueTextEquals("key"u8) || reader.ValueTextEquals("key64"u8))
            {
                return true;
            }

            reader.Skip();
        }

        return false;
    }

    private static void WriteMember(IBufferWriter<byte> output, ReadOnlySpan<byte> name, ReadOnlySpan<byte> value)
    {
        if (!value.IsEmpty)
        {
            output.Write(name);
            output.Write(value);
        }
    }

    private static void WriteNumber(IBufferWriter<byte> output, ReadOnlySpan<byte> name, long value)
    {
        output.Write(name);
        Utf8Formatter.TryFormat(value, output.GetSpan(20), out var written);
        output.Advance(written);
    }
}
