using System.Diagnostics;
using System.Text;
using System.Text.Unicode;

namespace RaftCluster.Cli;

/// <summary>
/// Passes environment variables that are not UTF-8 to a child process. The runtime would replace their bytes with
/// U+FFFD. So the child is started through a shell, which receives the bytes as octal escapes, restores them, and execs
/// the program.
/// </summary>
internal static class InheritedBytes
{
    /// <summary>Wraps the start in a shell, if this process has such a variable.</summary>
    internal static ProcessStartInfo PreserveIn(ProcessStartInfo start) =>
        OperatingSystem.IsLinux() && start.Environment.Values.Any(HasReplacementCharacter) && File.Exists("/bin/sh")
            ? PreserveIn(start, File.ReadAllBytes("/proc/self/environ"))
            : start;

    /// <summary>Wraps the start, given the raw environment, in which each variable ends with a zero byte.</summary>
    internal static ProcessStartInfo PreserveIn(ProcessStartInfo start, ReadOnlySpan<byte> given)
    {
        var script = new StringBuilder();
        foreach (var range in given.Split((byte)0))
        {
            var variable = given[range];
            var at = variable.IndexOf((byte)'=');
            var name = at > 0 ? Encoding.UTF8.GetString(variable[..at]) : "";

            // Restore a variable only if the shell can name it, its bytes are not UTF-8, and the child would get it
            // with replacement characters. Otherwise the caller has removed it or set another value.
            if (
                IsShellName(name)
                && !Utf8.IsValid(variable)
                && start.Environment.TryGetValue(name, out var read)
                && HasReplacementCharacter(read)
            )
            {
                start.Environment[name] = string.Concat(variable[(at + 1)..].ToArray().Select(Escaped));
                // For X this appends: X=$(printf "$X."); X=${X%.}; where printf turns the escapes into bytes. $(...)
                // drops line ends at the end, so a dot is added to protect them, and then removed.
                _ = script.Append(name + "=$(printf \"$" + name + ".\"); " + name + "=${" + name + "%.}; ");
            }
        }

        if (script.Length > 0)
        {
            // sh -c takes the script, then its own name ($0), and then the program with its arguments ("$@").
            string[] first = ["-c", script + "exec \"$@\"", "raftctl", start.FileName];
            for (var at = 0; at < first.Length; at++)
            {
                start.ArgumentList.Insert(at, first[at]);
            }

            start.FileName = "/bin/sh";
        }

        return start;
    }

    private static string Escaped(byte one) => "\\" + Convert.ToString(one, 8).PadLeft(3, '0');

    private static bool HasReplacementCharacter(string? value) =>
        value?.Contains('\uFFFD', StringComparison.Ordinal) is true;

    private static bool IsShellName(string name) =>
        name.Length > 0
        && !char.IsAsciiDigit(name[0])
        && name.All(letter => char.IsAsciiLetterOrDigit(letter) || letter == '_');
}
