using System.Text.RegularExpressions;

namespace RaftCluster.Tests.Architecture;

/// <summary>
/// The layers of a project: their order, and which types they use of each other. docs/ARCHITECTURE.md lists the
/// first-level folders. A folder whose README.md has a table is divided into the layers of that table.
/// </summary>
internal static partial class Layers
{
    private static readonly HashSet<string> _ofNode = [.. Read("src/Node").Select(layer => layer.Folder)];

    /// <summary>The layers of a project, from the lowest to the highest.</summary>
    public static List<(string Folder, bool UsesAspNetCore)> Read(string project)
    {
        var section = File.ReadLines(Path.Combine(Repository.Root, "docs/ARCHITECTURE.md"))
            .SkipWhile(line => line != $"### `{project}`")
            .Skip(1)
            .TakeWhile(line => !line.StartsWith('#'));
        var layers = new List<(string Folder, bool UsesAspNetCore)>();
        foreach (var top in Rows(section))
        {
            var readme = Path.Combine(Repository.Root, project, top.Folder, "README.md");
            var inner = Rows(File.Exists(readme) ? File.ReadLines(readme) : [])
                .ConvertAll(row => ($"{top.Folder}/{row.Folder}", row.UsesAspNetCore));
            layers.AddRange(inner.Count > 0 ? inner : [top]);
        }

        return layers;
    }

    /// <summary>
    /// The layer of a file: the innermost listed folder around it, or else its folder below <c>src/PROJECT</c>. It is
    /// a dot for a file directly in the project.
    /// </summary>
    public static string FolderOf(SourceFile source)
    {
        var path = source.Path.Split('/');
        for (var end = path.Length - 1; end > 3 && path[1] == "Node"; end--)
        {
            var folder = string.Join('/', path[2..end]);
            if (_ofNode.Contains(folder))
            {
                return folder;
            }
        }

        return path.Length > 3 ? path[2] : ".";
    }

    /// <summary>
    /// The types of other folders that files name: in a namespace that they see, or behind the name of their namespace.
    /// </summary>
    public static IEnumerable<(SourceFile By, string Type, string Folder)> Uses(IReadOnlyList<SourceFile> sources)
    {
        var types = (
            from source in sources
            from type in Declaration().Matches(source.Code)
            select (Name: type.Groups[1].Value, Namespace: NamespaceOf(source), Folder: FolderOf(source))
        ).ToLookup(type => type.Name);
        return from source in sources
            let around = Around(NamespaceOf(source))
            let imported = Using().Matches(source.Code).Select(line => line.Groups[1].Value).ToHashSet()
            from name in Names(source)
            from type in types[name.Word]
            where type.Folder != FolderOf(source)
            where
                (name.Before == "" && imported.Contains(type.Namespace))
                || around.Any(outer => outer + name.Before == $"{type.Namespace}.")
            select (source, type.Name, type.Folder);
    }

    /// <summary>The words of a file's code, each with the names and dots that stand before it.</summary>
    public static IEnumerable<(string Before, string Word)> Names(SourceFile source) =>
        (
            from chain in Chain().Matches(source.Code)
            from word in chain.Groups["word"].Captures
            select (source.Code[chain.Index..word.Index], word.Value)
        ).Distinct();

    private static List<(string Folder, bool UsesAspNetCore)> Rows(IEnumerable<string> lines) =>
        [
            .. lines
                .Where(line => line.StartsWith("| `", StringComparison.Ordinal))
                .Select(line => (line.Split('`')[1], line.EndsWith("| yes |", StringComparison.Ordinal))),
        ];

    public static string NamespaceOf(SourceFile source) => Namespace().Match(source.Code).Groups[1].Value;

    /// <summary>A namespace and all around it, each with a dot at its end; the global one is empty.</summary>
    private static HashSet<string> Around(string name)
    {
        var parts = name.Split('.');
        return
        [
            .. Enumerable
                .Range(0, parts.Length + 1)
                .Select(count => string.Concat(parts.Take(count).Select(part => $"{part}."))),
        ];
    }

    [GeneratedRegex(@"^(?:[a-z]+ )*(?:class|struct|record|interface|enum) ([A-Z]\w*)", RegexOptions.Multiline)]
    private static partial Regex Declaration();

    [GeneratedRegex(@"^namespace ([\w.]+)", RegexOptions.Multiline)]
    private static partial Regex Namespace();

    [GeneratedRegex(@"^using ([\w.]+);", RegexOptions.Multiline)]
    private static partial Regex Using();

    [GeneratedRegex(@"\.?(?<word>\w+)(?:\.(?<word>\w+))*")]
    private static partial Regex Chain();
}
