namespace RaftCluster.Bench.Sites;

/// <summary>A large merged row, and a small change of it.</summary>
/// <param name="Name">Its name on the command line.</param>
/// <param name="Row">The row with so many elements.</param>
/// <param name="Patch">The patch of a write, from the row's first size and the write's number.</param>
internal sealed record RowEdit(string Name, Func<int, string> Row, Func<int, int, string> Patch)
{
    /// <summary>The columns of the table.</summary>
    public const string Columns = """
        [{"name":"set","type":"array","merge":"set","default":[]},
        {"name":"map","type":"object","merge":"map","default":{}},
        {"name":"sum","type":"number","merge":"sum","default":0},
        {"name":"list","type":"array","default":[]},
        {"name":"text","type":"string","default":""}]
        """;

    /// <summary>Whether its table has those columns. Otherwise the row may have any.</summary>
    public bool HasSchema { get; private init; } = true;

    public static IReadOnlyList<RowEdit> All { get; } =
    [
        new("add", size => Set(size, Text), (size, write) => Set(size + write, Text)),
        new("remove", size => Set(size, Text), (size, write) => Set(size - write, Text)),
        new("add-number", size => Set(size, Number), (size, write) => Set(size + write, Number)),
        new("add-object", size => Set(size, Point), (size, write) => Set(size + write, Point)),
        new("map", size => Map(Join(size, at => $"{Text(at)}:0")), (_, write) => Map($"{Text(write)}:1")),
        new("sum", size => Set(size, Text), (_, write) => $$"""{"sum":{{write}}}"""),
        new("list", List, (size, write) => List(size + write)),
        new("text", Prose, (size, write) => Prose(size + write)),
        new("columns", size => "{" + Join(size, at => $"{Text(at)}:0") + "}", (_, write) => "{" + Text(write) + ":1}")
        {
            HasSchema = false,
        },
    ];

    private static string Text(int at) => $"\"element-{at:d6}\"";

    private static string Number(int at) => $"{at}";

    private static string Point(int at) => $$"""{"x":{{at % 100}},"y":{{at / 100}}}""";

    private static string Join(int size, Func<int, string> element) =>
        string.Join(',', Enumerable.Range(0, size).Select(element));

    private static string Set(int size, Func<int, string> element) => $$"""{"set":[{{Join(size, element)}}]}""";

    private static string Map(string members) => "{\"map\":{" + members + "}}";

    private static string List(int size) => $$"""{"list":[{{Join(size, Text)}}]}""";

    private static string Prose(int size) => $$"""{"text":"{{Join(size, at => $"word {at}")}}"}""";
}
