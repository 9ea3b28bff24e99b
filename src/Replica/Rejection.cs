using System.Text.Json;

namespace RaftCluster.Replica;

/// <summary>
/// The reason why a write was rejected. The device stores it in the same JSON format as the cluster's response. "Out of
/// step" means that the device and the cluster disagree about which uploads were applied.
/// </summary>
/// <param name="Code">The error's code.</param>
/// <param name="Detail">The error in words; null for none.</param>
/// <param name="Row">The row that caused it; null for none.</param>
/// <param name="Columns">The columns that caused it; empty for none.</param>
internal sealed record Rejection(string Code, string? Detail, ReplicaKey? Row, IReadOnlyList<string> Columns)
{
    public const string OutOfStepCode = "out-of-step";

    private const string UndoneDetail = "the cluster was restored to a time before this write";

    /// <summary>The rejection of a write that the cluster certainly no longer has.</summary>
    public static Rejection Undone { get; } = new(OutOfStepCode, UndoneDetail, Row: null, Columns: []);

    /// <summary>The rejection of a write that the cluster may or may not have.</summary>
    public static Rejection Uncertain { get; } =
        new(
            OutOfStepCode,
            "this write may already have been applied: the cluster was restored, is another site "
                + "or has forgotten the device, or the device's file was copied",
            Row: null,
            Columns: []
        );

    /// <summary>
    /// Whether the cluster may have applied the write nevertheless. Only the stored text tells <see cref="Undone"/>
    /// from <see cref="Uncertain"/>. Any other text in a device's file counts as uncertain.
    /// </summary>
    public bool MayBeApplied => Code == OutOfStepCode && Detail != UndoneDetail;

    public static Rejection Read(JsonElement json) =>
        new(
            TextOf(json, "code")!,
            TextOf(json, "detail"),
            TextOf(json, "table") is { } table ? new ReplicaKey(table, TextOf(json, "key")!) : null,
            json.TryGetProperty("columns", out var columns)
                ? [.. columns.EnumerateArray().Select(static column => column.GetString()!)]
                : []
        );

    public byte[] ToBytes() =>
        RowJson.Write(json =>
        {
            json.WriteStartObject();
            json.WriteString("code", Code);
            json.WriteString("detail", Detail);
            json.WriteString("table", Row?.Table);
            json.WriteString("key", Row?.Key);
            json.WriteStartArray("columns");
            foreach (var column in Columns)
            {
                json.WriteStringValue(column);
            }

            json.WriteEndArray();
            json.WriteEndObject();
        });

    private static string? TextOf(JsonElement json, string name) =>
        json.TryGetProperty(name, out var text) ? text.GetString() : null;
}
