using System.Runtime.CompilerServices;
using System.Text.RegularExpressions;

namespace RaftCluster.Chaos;

/// <summary>Tells the program of the packages from a build in a working copy, and writes its command lines.</summary>
internal static partial class Installation
{
    /// <summary>Only the packages have the harness as machine code.</summary>
    public static bool IsPackaged => !RuntimeFeature.IsDynamicCodeSupported;

    /// <summary>The words that start this program in a shell.</summary>
    public static string Command => IsPackaged ? "raftcluster-chaos" : "dotnet run -c Release --project chaos --";

    /// <summary>Joins words into a line that a shell splits into the same words.</summary>
    public static string Quote(params IEnumerable<string> words) =>
        string.Join(
            ' ',
            words.Select(word =>
                PlainWord().IsMatch(word) ? word : $"'{word.Replace("'", @"'\''", StringComparison.Ordinal)}'"
            )
        );

    [GeneratedRegex(@"\A[\w@%+=:,./-]+\z")]
    private static partial Regex PlainWord();
}
