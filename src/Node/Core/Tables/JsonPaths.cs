using System.Globalization;

namespace RaftCluster.Node.Core.Tables;

/// <summary>
/// Builds the paths that validation errors use to point into JSON, such as <c>address.street</c> or <c>tags[3]</c>.
/// </summary>
internal static class JsonPaths
{
    /// <summary>Longer member names are truncated, because a name can be as long as the whole document.</summary>
    private const int MaxNameLength = 100;

    public static string Member(string path, string name)
    {
        name = name.Length > MaxNameLength ? name[..MaxNameLength] + "…" : name;
        return path.Length == 0 ? name : $"{path}.{name}";
    }

    public static string Item(string path, int at) => string.Create(CultureInfo.InvariantCulture, $"{path}[{at}]");

    public static string Join(string outer, string inner)
    {
        if (outer.Length == 0)
        {
            return inner;
        }

        if (inner.Length == 0)
        {
            return outer;
        }

        if (inner[0] == '[')
        {
            return outer + inner;
        }

        return $"{outer}.{inner}";
    }
}
