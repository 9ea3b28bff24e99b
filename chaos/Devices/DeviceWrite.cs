namespace RaftCluster.Chaos.Devices;

/// <summary>A write that adds 1 and its mark to two rows, and may give the second one its mark as a title.</summary>
/// <param name="mark">Its id.</param>
/// <param name="keys">Its rows.</param>
/// <param name="seenTitle">The title that it replaces; null if it leaves the title alone.</param>
internal sealed class DeviceWrite(string mark, string[] keys, string? seenTitle)
{
    public const string Table = "devices";

    public const string Definition = """
        {"conflicts":"merge","columns":[{"name":"title","type":"string"},
        {"name":"n","type":"number","merge":"sum"},{"name":"marks","type":"array","merge":"set"}]}
        """;

    public const int Rows = 8;

    public string Mark => mark;

    public IReadOnlyList<string> Keys => keys;

    public string? SeenTitle => seenTitle;

    /// <summary>
    /// The reason for the rejection that its device recorded; null if the device considers it applied.
    /// </summary>
    public string? Refusal { get; set; }

    /// <summary>The number of its upload.</summary>
    public long Number { get; set; }

    public static string KeyOf(int row) => $"r{row % Rows}";

    /// <summary>The write in an upload. Its base of the sum is stale, as after a long time offline.</summary>
    public string ToJson() => $$"""{"id":"{{mark}}","rows":[{{RowOf(keys[0], null)}},{{RowOf(keys[1], seenTitle)}}]}""";

    private string RowOf(string key, string? title) =>
        $$"""{"table":"{{Table}}","key":"{{key}}","base":{"n":0,"marks":[]{{TitleOf(title)}}},"""
        + $$$"""
            "value":{"n":1,"marks":["{{{mark}}}"]{{{TitleOf(title is null ? null : mark)}}}}}
            """;

    private static string TitleOf(string? title) => title is null ? "" : $",\"title\":\"{title}\"";
}
