module cutover

go 1.25
