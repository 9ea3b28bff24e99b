using System.Security.Cryptography;

namespace RaftCluster.Replica.Storage;

/// <summary>An upload that has no response yet. Its exact bytes are stored, and are resent until it gets one.</summary>
/// <param name="Seq">The upload's row id in the SQLite file.</param>
/// <param name="Device">The device's id.</param>
/// <param name="Number">The upload's number in the device's sequence. The cluster applies each number once.</param>
/// <param name="Writes">How many writes it has.</param>
/// <param name="Body">Its bytes.</param>
internal sealed record OpenUpload(long Seq, string Device, long Number, int Writes, byte[] Body)
{
    /// <summary>
    /// The body of an empty upload with the same number. The cluster applies only one of the two, so applying this one
    /// cancels the original.
    /// </summary>
    public byte[] Cancellation =>
        BodyOf(
            Device,
            Number,
            [new PendingWrite(Seq: 0, Id: $"cancel-{HashOf(Body)}", Wins: false, Count: 0, Rows: "[]"u8.ToArray())]
        );

    /// <summary>
    /// The hash by which the cluster identifies an upload: the first 16 bytes of its SHA-256, in hex.
    /// </summary>
    public static string HashOf(byte[] body) => Convert.ToHexStringLower(SHA256.HashData(body), 0, 16);

    /// <summary>Encodes the JSON body of an upload of the device <paramref name="id"/>.</summary>
    public static byte[] BodyOf(string id, long number, List<PendingWrite> writes) =>
        RowJson.Write(json =>
        {
            json.WriteStartObject();
            json.WriteString("device", id);
            json.WriteNumber("number", number);
            json.WriteStartArray("writes");
            foreach (var write in writes)
            {
                json.WriteStartObject();
                json.WriteString("id", write.Id);
                json.WriteBoolean("wins", write.Wins);
                json.WritePropertyName("rows");
                json.WriteRawValue(write.Rows, skipInputValidation: true);
                json.WriteEndObject();
            }

            json.WriteEndArray();
            json.WriteEndObject();
        });

    /// <summary>Whether the last upload that the cluster has is the cancellation of this one.</summary>
    public bool WasCancelled(LastUpload last) => last.Number == Number && last.Hash == HashOf(Cancellation);
}
