using System.Runtime.InteropServices;

namespace RaftCluster.Cli;

/// <summary>
/// Finds a time zone by its name. Windows has names of its own, and with invariant globalization .NET does not
/// translate IANA's. So this asks the ICU library of Windows 10 1903 and later.
/// </summary>
internal static partial class NamedTimeZone
{
    /// <exception cref="ArgumentException">This system has no such zone.</exception>
    internal static TimeZoneInfo Find(string name)
    {
        var (systemName, example) = (name, "Europe/Oslo");
        try
        {
            systemName = OperatingSystem.IsWindows() ? WindowsNameOf(name) : name;
        }
        catch (Exception missing) when (missing is DllNotFoundException or EntryPointNotFoundException)
        {
            example = "'W. Europe Standard Time' ('tzutil /l' lists the names)";
        }

        return TimeZoneInfo.TryFindSystemTimeZoneById(systemName, out var zone)
            ? zone
            : throw new ArgumentException(
                $"Unknown time zone '{name}': --time-zone takes a value such as UTC, +01:00 or {example}."
            );
    }

    private static string WindowsNameOf(string name)
    {
        var found = new char[128];
        var error = 0;
        var length = Translate(name, name.Length, found, found.Length, ref error);
        return error <= 0 && length > 0 ? new string(found, 0, length) : name;
    }

    [LibraryImport("icu.dll", EntryPoint = "ucal_getWindowsTimeZoneID", StringMarshalling = StringMarshalling.Utf16)]
    [DefaultDllImportSearchPaths(DllImportSearchPath.System32)]
    private static partial int Translate(string name, int length, [Out] char[] found, int capacity, ref int error);
}
