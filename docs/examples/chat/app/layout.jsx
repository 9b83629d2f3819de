export const metadata = { title: "Chat" };

/** @param {{children: import("react").ReactNode}} props */
export default function Layout({ children }) {
	return <html lang="en">
		<head><link rel="stylesheet" href="/style.css" /></head>
		<body>{children}</body>
	</html>;
}
