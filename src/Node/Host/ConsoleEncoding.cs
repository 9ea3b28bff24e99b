using System.Text;

namespace RaftCluster.Node.Host;

/// <summary>On Windows, .NET writes to files and pipes in the console's code page, which loses characters.</summary>
internal static class ConsoleEncoding
{
    private static readonly UTF8Encoding _utf8 = new(encoderShouldEmitUTF8Identifier: false);

    /// <summary>Replaces the writers, because setting the encoding would also change the user's console.</summary>
    public static void UseUtf8()
    {
        if (OperatingSystem.IsWindows() && Console.IsOutputRedirected)
        {
            Console.SetOut(new StreamWriter(Console.OpenStandardOutput(), _utf8) { AutoFlush = true });
        }

        if (OperatingSystem.IsWindows() && Console.IsErrorRedirected)
        {
            Console.SetError(new StreamWriter(Console.OpenStandardError(), _utf8) { AutoFlush = true });
        }
    }
}
