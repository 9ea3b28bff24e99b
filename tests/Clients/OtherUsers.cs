using System.Security.AccessControl;

namespace RaftCluster.Tests;

/// <summary>The permissions of users other than a file's owner.</summary>
internal static class OtherUsers
{
    private const string Everyone = ";WD)";

    /// <summary>Makes a directory's new files inherit rights for everyone. On Unix, the usual umask does that.</summary>
    public static void Admit(string directory)
    {
        if (OperatingSystem.IsWindows())
        {
            var open = new DirectorySecurity();
            open.SetSecurityDescriptorSddlForm($"D:P(A;OICI;FA;;{Everyone}", AccessControlSections.Access);
            new DirectoryInfo(directory).SetAccessControl(open);
        }
    }

    public static bool HaveAccess(string path)
    {
        if (!OperatingSystem.IsWindows())
        {
            return (File.GetUnixFileMode(path) & (UnixFileMode)0b000_111_111) != 0;
        }

        var rules = new FileSecurity(path, AccessControlSections.Access).GetSecurityDescriptorSddlForm(
            AccessControlSections.Access
        );
        return rules.Contains(Everyone, StringComparison.Ordinal);
    }
}
