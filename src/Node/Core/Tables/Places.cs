using System.Globalization;

namespace RaftCluster.Node.Core.Tables;

/// <summary>
/// Builds the paths that validation errors use to point into JSON, such as <c>address.street</c> or <c>tags[3]</c>.
/// </summary>
internal static class Places
{
    /// <summary>Longer member names are truncated, because a name can be as long as the whole document.</summary>
    private const int LongestName = 100;

    /// <summary>The path of an object's member.</summary>
    public static string Member(string place, string name)
    {
        name = name.Length > LongestName ? name[..LongestName] + "…" : name;
        return place.Length == 0 ? name : $"{place}.{name}";
    }

    /// <summary>The path of an array's item.</summary>
    public static string Item(string place, int at) => string.Create(CultureInfo.InvariantCulture, $"{place}[{at}]");

    /// <summary>Appends a relative path to another path.</summary>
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
