using System.Buffers.Text;
using System.Text;
using System.Text.Json;
using RaftCluster.Node.Consensus;
using RaftCluster.Node.Core.Tables;

namespace RaftCluster.Node.Features.Documents;

/// <summary>A validated Yjs update, with its outline: the ids of the content that it inserts and removes.</summary>
internal sealed record DocumentUpdate(byte[] Bytes, UpdateOutline Outline);

/// <summary>Names a document, whose rows have the keys <c>{name}#{random}</c>.</summary>
internal sealed record DocumentName(string Table, string Name)
{
    public byte[] Prefix() => Encoding.UTF8.GetBytes($"{Name}#");

    /// <summary>The key of the document's row with this id. A row's id is what follows the <c>#</c>.</summary>
    public byte[] KeyOf(string id) => Encoding.UTF8.GetBytes($"{Name}#{id}");
}

/// <summary>A document's row as it is stored: <c>{"updates":["base64",…]}</c>.</summary>
/// <remarks>
/// Each edit adds a row, so from time to time a fold replaces many rows by an editor's complete state. The id says what
/// a row is: a random id is an edit, one with <see cref="FoldMark"/> is part of a fold, and the two fixed ids are
/// markers that an app writes. Only a marker's existence counts, and its value is never read.
/// </remarks>
internal static class DocumentRow
{
    /// <summary>While an app keeps a row with this id, the document counts as removed, and can't be opened.</summary>
    public const string RemovedId = "removed";

    /// <summary>While an app keeps a row with this id, no fold drops the content that editors have deleted.</summary>
    public const string KeepVersionsId = "keep-versions";

    /// <summary>
    /// The prefix of the ids of a fold's rows. Without it, another site would count them as edits, and fold again.
    /// </summary>
    public const char FoldMark = '~';

    /// <summary>The id of a new row. It is random, so sites never write the same row.</summary>
    public static string NewId() => Base64Url.EncodeToString(RandomNumbers.NextBytes(12));

    /// <summary>About how many bytes an update takes in a row: its base64, plus 16 for the JSON around it.</summary>
    public static int SizeOf(DocumentUpdate update) => Base64.GetMaxEncodedToUtf8Length(update.Bytes.Length) + 16;

    public static byte[] Write(IEnumerable<DocumentUpdate> updates) =>
        JsonText.Write(json =>
        {
            json.WriteStartObject();
            json.WriteStartArray("updates"u8);
            foreach (var update in updates)
            {
                json.WriteBase64StringValue(update.Bytes);
            }

            json.WriteEndArray();
            json.WriteEndObject();
        });

    /// <returns>The row's updates; null if the row, perhaps written by hand, is not a list of valid updates.</returns>
    public static List<DocumentUpdate>? Read(ReadOnlyMemory<byte> value)
    {
        try
        {
            using var json = JsonDocument.Parse(value);
            var updates = new List<DocumentUpdate>(1);
            foreach (var item in json.RootElement.GetProperty("updates"u8).EnumerateArray())
            {
                if (!item.TryGetBytesFromBase64(out var bytes) || UpdateOutline.Read(bytes) is not { } outline)
                {
                    return null;
                }

                updates.Add(new DocumentUpdate(bytes, outline));
            }

            return updates.Count > 0 ? updates : null;
        }
        catch (Exception other) when (other is JsonException or InvalidOperationException or KeyNotFoundException)
        {
            return null;
        }
    }
}
