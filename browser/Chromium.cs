namespace RaftCluster.Browser;

/// <summary>The browser of this machine.</summary>
internal static class Chromium
{
    private static readonly string[] _usual =
    [
        "/usr/bin/chromium",
        "/usr/bin/chromium-browser",
        "/usr/bin/google-chrome",
        "/snap/bin/chromium",
        "/Applications/Google Chrome.app/Contents/MacOS/Google Chrome",
        @"C:\Program Files\Google\Chrome\Application\chrome.exe",
    ];

    /// <summary>Its program: what <c>CHROMIUM</c> names, or where it usually is.</summary>
    public static string Path { get; } =
        Environment.GetEnvironmentVariable("CHROMIUM")
        ?? _usual.FirstOrDefault(File.Exists)
        ?? throw new FileNotFoundException(
            "no Chromium was found: install it (Debian: apt-get install chromium), or name its program in CHROMIUM"
        );

    /// <summary>One browser for all tests, each of which has a context of its own. It ends with this process.</summary>
    public static Task<IBrowser> Browser { get; } = LaunchAsync();

    private static async Task<IBrowser> LaunchAsync() =>
        await (await Playwright.CreateAsync()).Chromium.LaunchAsync(
            new()
            {
                ExecutablePath = Path,
                // Chromium's own sandbox is not to be had as root; the page is ours, and comes from this machine.
                Args = Environment.UserName == "root" ? ["--no-sandbox"] : [],
            }
        );
}
